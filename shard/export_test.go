package shard

import "github.com/troupedb/troupe/shard/engine"

// NewTransition returns a Transition for an engine that no actor owns.
func NewTransition(e *engine.Engine) Transition { return Transition{e} }
