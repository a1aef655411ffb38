package shadow_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/shadow"
)

// TestShadow verifies that reported changes cause no difference and that an unreported change is detected.
func TestShadow(t *testing.T) {
	var diffs []string
	s := shadow.New(shard.Makers(), func(diff string) { diffs = append(diffs, diff) })
	h := enginetest.New(t, shard.Commands(), func(o *engine.Options) { o.Shadow = s })
	for _, line := range []string{
		"SET s 1", "INCR s", "APPEND s abc", "SETRANGE s 9 x", "EXPIRE s 100", "PERSIST s", "HSET h f v", "HDEL h f",
		"RPUSH l a b c",
		"LINSERT l BEFORE b x", "SADD set 1 2 3", "SADD set x", "ZADD z 1 a 2 b", "ZINCRBY z 5 a",
		"SETBIT bits 100000 1",
	} {
		h.Do(line)
	}
	for range 300 { // until the list is large
		h.Do("RPUSH long 12345678901234567890123456789012345678901234567890")
	}
	h.Do("LREM long 3 12345678901234567890123456789012345678901234567890")
	h.Do("LSET long 7 x")
	var k keyspace.Key
	h.Engine.KS.Key(&k, 0, []byte("long"))
	h.Engine.KS.SetExpiry(&k, h.Record("long"), enginetest.StartTime+1000)
	h.Do("RPUSH long y")
	s.Compare()
	if diffs != nil {
		t.Fatal(diffs)
	}
	h.Engine.KS.Arena.Val(h.Record("s"))[0] = '9'
	h.Do("GET s")
	if len(diffs) != 1 || !strings.Contains(diffs[0], `"s": the value differs`) {
		t.Errorf("differences after an unreported change: %q", diffs)
	}
}
