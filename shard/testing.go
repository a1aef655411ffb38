package shard

import "github.com/troupedb/troupe/shard/engine"

// TestingSend posts a message that runs f on the shard, so that a test can stall the shard or inject a fault. Only
// tests may call it, which bench/lint checks.
func (h *Handle) TestingSend(f func(*engine.Engine)) { h.send(f) }

// TestingCall runs f on the shard, after all earlier messages, and waits for it to return. Only tests may call it.
func (h *Handle) TestingCall(f func(*engine.Engine)) { h.call(f) }
