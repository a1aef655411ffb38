package server_test

import (
	"testing"

	"github.com/troupedb/troupe/cmd/server/servertest"
)

// TestImportHidesExpiredKeys checks that reads of all kinds miss the expired keys and fields that an import keeps.
func TestImportHidesExpiredKeys(t *testing.T) {
	nodes, _ := startStaticCluster(t, 3, 3, false)
	c, other := servertest.Dial(t, nodes[0]), servertest.Dial(t, nodes[1])
	c.Expect("CONFIG SET replica-read-only no", "+OK")
	c.Match("TROUPE IMPORT FILES", "phase")
	for _, write := range []string{
		"SET old 1 PXAT 5", "SADD set a", "PEXPIREAT set 5", "HSET h old 1 new 2", "HPEXPIREAT h 5 FIELDS 1 old",
	} {
		c.Match(write, "^[^-]")
	}
	c.Expect("GET old", "nil")
	c.Expect("CONFIG SET replica-read-only yes", "+OK")
	for _, read := range [][2]string{
		{"GET old", "nil"}, {"TTL old", ":-2"}, {"MGET old set", "[nil nil]"}, {"EXISTS old set h", ":1"},
		{"SUNION set other", "[]"}, {"DUMP set", "nil"}, {"HGETALL h", `["new" "2"]`}, {"HLEN h", ":1"},
		{"EVAL return{redis.call('GET',KEYS[1]),redis.call('SCARD',KEYS[2])} 2 old set", "[nil :0]"},
		{"WATCH old", "+OK"}, {"MULTI", "+OK"}, {"GET old", "+QUEUED"}, {"EXEC", "[nil]"}, {"DBSIZE", ":3"},
	} {
		c.Expect(read[0], read[1])
		other.Expect(read[0], read[1])
	}
	c.Expect("CONFIG SET replica-read-only no", "+OK")
	c.Expect("PERSIST old", ":1")
	c.Expect("HPERSIST h FIELDS 1 old", "[:1]")
}
