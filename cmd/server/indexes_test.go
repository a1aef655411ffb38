package server_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/shard/keyspace"
)

func TestIndexDefinitions(t *testing.T) {
	t.Parallel()
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("FT.CREATE b SCHEMA n NUMERIC", "+OK")
	c.Expect("FT.CREATE a SCHEMA n NUMERIC", "+OK")
	c.Expect("SELECT 1", "+OK")
	for _, line := range []string{"FLUSHDB", "SWAPDB 0 1", "DEBUG RELOAD", "SELECT 0"} {
		c.Expect(line, "+OK")
		c.Expect("FT._LIST", "[+a +b]")
	}
	for _, flush := range []string{"FLUSHDB", "FLUSHALL"} { // The shards have no keys.
		c.Expect(flush, "+OK")
		c.Expect("FT._LIST", "[]")
		c.Expect("FT.CREATE a PREFIX 1 "+strings.Repeat("x", keyspace.MaxDefinitionBytes/2)+" SCHEMA n NUMERIC", "+OK")
	}
	c.Match("FT.CREATE b PREFIX 1 "+strings.Repeat("x", keyspace.MaxDefinitionBytes/2)+" SCHEMA n NUMERIC", "1 MiB")
}
