package commands_test

import (
	"fmt"
	"testing"

	"github.com/troupedb/troupe/cmd/server/servertest"
)

func TestSettingsReachAllShards(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("CONFIG SET hash-max-listpack-entries 1", "+OK")
	for i := range 30 {
		c.Expect(fmt.Sprintf("HSET h%d a 1 b 2", i), ":2")
		c.Expect(fmt.Sprintf("OBJECT ENCODING h%d", i), `"hashtable"`)
	}
}

func TestConfigGetAndSet(t *testing.T) {
	node := servertest.Start(t)
	c := servertest.Dial(t, node)
	c.Expect("CONFIG GET port", fmt.Sprintf(`["port" "%d"]`, node.Addr().Port))
	c.Expect("CONFIG GET timeout TIMEOUT nothing", `["timeout" "0" "TIMEOUT" "0"]`)
	c.Expect("CONFIG SET timeout 5 maxclients x", "-ERR CONFIG SET failed (possibly related to argument "+
		"'maxclients') - argument couldn't be parsed into an integer")
	c.Expect("CONFIG GET timeout", `["timeout" "0"]`)
	c.Expect("CONFIG SET timeout 5 maxclients", "-ERR syntax error")
	c.Expect("CONFIG REWRITE", "-ERR The server is running without a config file")
	c.Match("CONFIG HELP", "CONFIG <subcommand>")
	c.Expect("CONFIG SET maxclients 1", "+OK")
	if got := servertest.Dial(t, node).Read(); got != "-ERR max number of clients reached" {
		t.Error(got)
	}
}

func TestMaxMemory(t *testing.T) {
	node := servertest.Start(t)
	c, other := servertest.Dial(t, node), servertest.Dial(t, node)
	c.Expect("SET k v", "+OK")
	c.Expect("MULTI", "+OK")
	c.Expect("SET k w", "+QUEUED")
	node.Server.Samples.Sample(1, node.Memory.Measure(), node.Server.Clients.Count(), node.Server.Topology.Load())
	other.Expect("CONFIG SET maxmemory 1", "+OK")
	c.Expect("EXEC",
		"-EXECABORT Transaction discarded because of: OOM command not allowed when used memory > 'maxmemory'.")
	c.Expect("SET k w", "-OOM command not allowed when used memory > 'maxmemory'.")
	c.Expect("GET k", `"v"`)
	c.Expect("MULTI", "+OK")
	c.Expect("GET k", "+QUEUED")
	c.Expect("SET k w", "-OOM command not allowed when used memory > 'maxmemory'.")
	c.Expect("DISCARD", "+OK")
	c.Expect("DEL k", ":1")
	other.Expect("CONFIG SET maxmemory 0", "+OK")
	c.Expect("SET k w", "+OK")
}

func TestMinReplicasToWrite(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("CONFIG SET min-replicas-to-write 1", "+OK")
	c.Expect("SET k v", "-NOREPLICAS Not enough good replicas to write.")
	c.Expect("GET k", "nil")
	c.Expect("CONFIG SET min-replicas-to-write 0", "+OK")
	c.Expect("SET k v", "+OK")
}
