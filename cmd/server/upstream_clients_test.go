package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/gateway/node/admission"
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

// TestUploadEndsWithItsConnection checks that a restore whose client has died lets others write again, unless the data
// is incomplete.
func TestUploadEndsWithItsConnection(t *testing.T) {
	node := servertest.Start(t)
	c := servertest.Dial(t, node)
	abandonUpload := func() {
		uploader := servertest.Dial(t, node)
		uploader.Match("TROUPE IMPORT FILES", "phase")
		uploader.Match("TROUPE IMPORT DATA [", "phase")
		c.Match("SET k new", "READONLY")
		uploader.Conn.Close()
		for strings.Contains(c.Do("TROUPE IMPORT STATUS"), "connecting") {
			time.Sleep(time.Millisecond)
		}
		c.Match("TROUPE IMPORT DATA x", "has disconnected")
	}
	c.Expect("SET k old", "+OK")
	abandonUpload()
	c.Expect("SET k new GET", `"old"`)

	interrupted := &admission.Upstream{ID: "id", Host: "files", Node: 4, State: admission.UpstreamLoading}
	if _, err := node.UpstreamState.Swap(t.Context(), node.UpstreamState.Load().With(interrupted)); err != nil {
		t.Fatal(err)
	}
	abandonUpload()
	c.Match("GET k", "LOADING")
}
