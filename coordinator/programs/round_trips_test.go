package programs

import (
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

// TestRoundTrips verifies that a command with known keys and small values replies after one round trip if it only
// reads, and after two if it writes.
func TestRoundTrips(t *testing.T) {
	n := newLocalNode(t, 8)
	for _, line := range []string{
		"SET a abcde", "SET b bxdye", "SET c 1", "SET n 1", "RPUSH l 1 2 3 4 5 6 7 8", "SADD s1 1 2 3 x",
		"SADD s2 2 3 y", "SADD s3 x z", "ZADD z1 1 a 2 b 3 x",
		"ZADD z2 5 b 7 x", "PFADD h1 a b c", "PFADD h2 c d", "XADD x1 1-1 f v", "GEOADD g 1 1 here 2 2 there",
	} {
		n.do(line)
	}
	for i, line := range []string{
		"MGET a b", "EXISTS a b", "TOUCH a b", "LCS a b", "LCS a b IDX", "SINTER s1 s2", "SINTER s1 s2 s3",
		"SINTERCARD 2 s1 s2", "SINTERCARD 2 s1 s2 LIMIT 1",
		"SUNION s1 s2", "SDIFF s1 s2 s3", "ZUNION 2 z1 z2", "ZINTER 2 z1 z2", "ZINTERCARD 2 z1 z2",
		"ZDIFF 2 z1 z2 WITHSCORES", "PFCOUNT h1 h2", "DUMP a",
		"XREAD STREAMS x1 x2 0 0", "SORT l", "SORT_RO l LIMIT 0 2", "SUNION s1", "RENAME nosuch no",
		"SMOVE nosuch s1 x", "COPY nosuch no", "LMOVE nosuch l LEFT LEFT",
		"MSET a 1 b 2", "MSETNX m1 1 m2 2", "DEL m1 m2", "UNLINK m1 m2", "RENAME c c1", "RENAMENX c1 c2", "COPY a a1",
		"SMOVE s1 s2 x", "SMOVE s1 s2 2",
		"LMOVE l l1 LEFT RIGHT", "RPOPLPUSH l l1", "RPOPLPUSH l l", "LMPOP 2 nosuch l LEFT", "ZMPOP 2 nosuch z1 MIN",
		"SINTERSTORE d s1 s2", "SUNIONSTORE d s1 s2",
		"SDIFFSTORE d s1 s2", "ZUNIONSTORE d 2 z1 z2", "ZINTERSTORE d 2 z1 z2", "ZDIFFSTORE d 2 z1 z2",
		"ZRANGESTORE d z1 0 -1", "BITOP AND d a b", "PFMERGE h3 h1 h2",
		"SORT l STORE d", "GEOSEARCHSTORE d g FROMLONLAT 1 1 BYRADIUS 1 km", "BLMOVE l l1 LEFT LEFT 0",
		"BLPOP nosuch l 0", "BRPOP nosuch l 0", "BLMPOP 0 2 nosuch l LEFT",
		"BZPOPMIN nosuch z2 0", "RESTORE r 0 \x00\xc0\x01\x0b\x00\x0c\x0e\x9a",
	} {
		args := [][]byte{}
		for _, w := range strings.Split(line, " ") {
			args = append(args, []byte(w))
		}
		lb := n.runRemote(engine.SagaID(i+1), args)
		rounds, limit := slices.IndexFunc(lb.kinds, func(k string) bool { return k == "reply" || k == "commit 0" }), 2
		if n.env.Table.Lookup(args[0]).Flags&command.ReadOnly != 0 {
			limit = 1
		}
		if rounds < 0 || rounds > limit {
			t.Errorf("%s: too many rounds: %q, reply %s", line, lb.kinds, lb.reply)
		}
	}
}
