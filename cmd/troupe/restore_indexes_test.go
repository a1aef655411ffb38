package main

import (
	"strconv"
	"testing"

	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/shard/engine"
)

// A shard that has restarted empty has no definitions until the next search.
func TestRestoreHasIndexesThatFirstShardHasLost(t *testing.T) {
	node, dir := servertest.Start(t), t.TempDir()
	port := node.Addr().Port
	source := &testNode{t, strconv.Itoa(port), &cli.NodeClient{Host: "127.0.0.1", Port: port}}
	defer source.conn.Close()
	source.expect("OK", "FT.CREATE", "idx", "SCHEMA", "n", "NUMERIC")
	source.expect("1", "HSET", "a", "n", "1")
	node.Coordinator.Shards.Get(0).TestingCall(func(e *engine.Engine) { e.KS.SetDefinitions(nil) })
	source.expect("OK", "CONFIG", "SET", "backup-interval", "100ms", "backup-url", dir)
	source.awaitPoint(dir)

	target := newTestNode(t, 2, nil)
	target.restore("Restored 1 key", dir)
	target.expect("idx", "FT._LIST")
}
