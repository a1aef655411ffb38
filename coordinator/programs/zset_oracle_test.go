package programs

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/types"
)

// zsetGrammar generates random sorted set commands, most of them valid.
type zsetGrammar struct{ *rand.Rand }

func pick[T any](g *zsetGrammar, from ...T) T { return from[g.IntN(len(from))] }

func (g *zsetGrammar) key() string { return pick(g, "a", "a", "b", "b", "c", "missing") }

// input returns the name of an input key, which may hold another type.
func (g *zsetGrammar) input() string {
	if g.IntN(12) == 0 {
		return pick(g, "text", "set", "ints")
	}
	return pick(g, "a", "b", "c", "l", "missing")
}

func (g *zsetGrammar) score() string {
	if g.IntN(3) > 0 {
		return strconv.Itoa(g.IntN(9) - 3)
	}
	return pick(g, "0", "-0", "1.5", "-2.25", "0.1", "inf", "-inf", "+inf", "1e17", "-1e18", "4611686018427387904",
		"9223372036854775807", "4503599627370497", "1e300", "5e-324", "0x10", ".5", "3.", "nan", "x", "", " 1", "1e400")
}

func (g *zsetGrammar) member() string {
	if g.IntN(40) == 0 {
		return strings.Repeat("m", 60+g.IntN(10))
	}
	return pick(g, "x", "y", "z", "", "12", "-7", "007", "9223372036854775807", "a\x00b", "\xff", "m1", "m2", "m3",
		"m4", "m5", "m6")
}

func (g *zsetGrammar) bound() string {
	return pick(g, "", "(") +
		pick(g, g.score(), g.score(), g.score(), "-inf", "+inf", "1e400", "1\x00z", " 2", "infinity", "1_0", "0x1p1")
}

func (g *zsetGrammar) lexBound() string {
	return pick(g, "-", "+", "["+g.member(), "["+g.member(), "("+g.member(), "("+g.member(), "", "x", "+x", "-\x00")
}

func (g *zsetGrammar) int() string {
	if g.IntN(12) == 0 {
		return pick(g, "9223372036854775807", "-9223372036854775808", "9223372036854775808", "x", "", "1.0",
			"-9223372036854775807")
	}
	return strconv.Itoa(g.IntN(16) - 6)
}

func (g *zsetGrammar) maybe(args ...string) []string {
	if g.IntN(2) == 0 {
		return nil
	}
	return args
}

func concatArgs(parts ...[]string) (args []string) {
	for _, p := range parts {
		args = append(args, p...)
	}
	return args
}

func (g *zsetGrammar) pairs() (args []string) {
	for range 1 + g.IntN(3)*g.IntN(2) {
		args = append(args, g.score(), g.member())
	}
	return args
}

func (g *zsetGrammar) members() (args []string) {
	for range 1 + g.IntN(4) {
		args = append(args, g.member())
	}
	return args
}

func (g *zsetGrammar) addOptions() (args []string) {
	for g.IntN(3) == 0 {
		args = append(args, pick(g, "NX", "xx", "GT", "LT", "CH", "incr"))
	}
	return args
}

func (g *zsetGrammar) write() []string {
	switch g.IntN(16) {
	case 0, 1, 2, 3, 4, 5:
		return concatArgs([]string{"ZADD", g.key()}, g.addOptions(), g.pairs())
	case 6:
		return []string{"ZADD", "l", "0", g.member()}
	case 7:
		return []string{"ZINCRBY", g.key(), g.score(), g.member()}
	case 8:
		return concatArgs([]string{"ZREM", g.key()}, g.members())
	case 9:
		return []string{"ZREMRANGEBYRANK", g.key(), g.int(), g.int()}
	case 10:
		return []string{"ZREMRANGEBYSCORE", g.key(), g.bound(), g.bound()}
	case 11:
		return []string{"ZREMRANGEBYLEX", "l", g.lexBound(), g.lexBound()}
	case 12:
		return concatArgs([]string{pick(g, "ZPOPMIN", "ZPOPMAX"), g.key()}, g.maybe(g.int()))
	case 13:
		return g.pop()
	case 14:
		return concatArgs([]string{"ZRANGESTORE", g.key()}, g.selection())
	}
	return concatArgs([]string{pick(g, "ZUNIONSTORE", "ZINTERSTORE", "ZDIFFSTORE"), g.key()}, g.algebra())
}

func (g *zsetGrammar) pop() []string {
	args := []string{"ZMPOP", "2", g.input(), g.input(), pick(g, "MIN", "MAX", "MID")}
	if g.IntN(8) == 0 {
		args[1] = g.int()
	}
	return concatArgs(args, g.maybe("COUNT", g.int()))
}

// selection returns the arguments of ZRANGE, which are also those of ZRANGESTORE after the destination.
func (g *zsetGrammar) selection() []string {
	limit := g.maybe("LIMIT", g.int(), g.int())
	rev := g.maybe("REV")
	switch g.IntN(3) {
	case 0:
		return concatArgs([]string{g.input(), g.int(), g.int()}, rev,
			g.maybe(pick(g, "WITHSCORES", "LIMIT", "BYSCORE")))
	case 1:
		return concatArgs([]string{g.input(), g.bound(), g.bound(), "BYSCORE"}, limit, rev)
	}
	return concatArgs([]string{"l", g.lexBound(), g.lexBound()}, rev, []string{"BYLEX"}, limit)
}

// algebra returns numkeys and the arguments that follow it.
func (g *zsetGrammar) algebra() []string {
	n := 1 + g.IntN(3)
	args := []string{strconv.Itoa(n)}
	if g.IntN(12) == 0 {
		args[0] = g.int()
	}
	for range n {
		args = append(args, g.input())
	}
	switch g.IntN(4) {
	case 0:
		args = append(args, "WEIGHTS")
		for range n {
			args = append(args, g.score())
		}
	case 1:
		args = append(args, "AGGREGATE", pick(g, "SUM", "min", "MAX", "AVG"))
	}
	return args
}

func (g *zsetGrammar) query() []string {
	withScores := g.maybe("WITHSCORES")
	limit := g.maybe("LIMIT", g.int(), g.int())
	switch g.IntN(14) {
	case 0:
		return concatArgs([]string{"ZRANGE"}, g.selection(), g.maybe(pick(g, "WITHSCORES", "junk")))
	case 1:
		return concatArgs([]string{"ZREVRANGE", g.input(), g.int(), g.int()}, withScores)
	case 2:
		return concatArgs([]string{pick(g, "ZRANGEBYSCORE", "ZREVRANGEBYSCORE"), g.key(), g.bound(), g.bound()},
			withScores,
			limit)
	case 3:
		return concatArgs([]string{pick(g, "ZRANGEBYLEX", "ZREVRANGEBYLEX"), "l", g.lexBound(), g.lexBound()}, limit)
	case 4:
		return []string{"ZCOUNT", g.input(), g.bound(), g.bound()}
	case 5:
		return []string{"ZLEXCOUNT", "l", g.lexBound(), g.lexBound()}
	case 6:
		return []string{pick(g, "ZRANK", "ZREVRANK", "ZSCORE"), g.input(), g.member()}
	case 7:
		return concatArgs([]string{"ZMSCORE", g.input()}, g.members())
	case 8:
		return []string{"ZCARD", g.input()}
	case 9:
		return concatArgs([]string{"ZRANDMEMBER", g.key(), "1000"}, withScores)
	case 10:
		return concatArgs([]string{"ZINTERCARD"}, g.algebra(), g.maybe("LIMIT", g.int()))
	}
	return concatArgs([]string{pick(g, "ZUNION", "ZINTER", "ZDIFF")}, g.algebra(), withScores)
}

// scan returns a ZSCAN command. Only a listpack has a defined scan order, so if key "a" is a skiplist, the command
// scans a missing key or a string instead.
func (g *zsetGrammar) scan(encoding string) []string {
	args := []string{"ZSCAN", "a", pick(g, "0", "0", "", "x", "-1", "18446744073709551616")}
	if encoding == "skiplist" {
		args[1] = pick(g, "text", "absent")
	}
	for g.IntN(2) == 0 {
		args = append(args, pick(g, "MATCH", "COUNT", "junk"), pick(g, "m*", "*", "1", "0", "x", "[xyz]"))
	}
	return args
}

func (g *zsetGrammar) command() []string {
	if g.IntN(2) == 0 {
		return g.write()
	}
	return g.query()
}

// unsignedZero strips the sign from negative zeros. Whether Redis's ZRANGESTORE keeps the sign depends on the result's
// encoding at the time the element was added. The tests in package zset cover the sign of zero in other cases.
func unsignedZero(b []byte) string {
	return strings.NewReplacer("$2\r\n-0\r\n", "$1\r\n0\r\n", ",-0\r\n", ",0\r\n").Replace(string(b))
}

// TestZsetAgainstRedis runs the same random commands on Troupe and on redis-server and compares the replies byte for
// byte. It uses both protocol versions, and limits low enough that sorted sets often change encoding.
func TestZsetAgainstRedis(t *testing.T) {
	slowtest.Skip(t)
	oracle := redistest.Dial(t, redistest.Start8(t))
	for seed := range uint64(12) {
		proto := 2 + int(seed%2)
		oracle.Raw("HELLO", strconv.Itoa(proto))
		oracle.Raw("FLUSHALL")
		n := newZsetNode(t, 4)
		n.proto = uint8(proto)
		n.config.ZSetMaxEntries = 4 + int(seed)
		oracle.Raw("CONFIG", "SET", "zset-max-listpack-entries", strconv.Itoa(n.config.ZSetMaxEntries))
		g := &zsetGrammar{Rand: rand.New(rand.NewPCG(seed, 1))}
		compare := func(args ...string) {
			want, got := oracle.Raw(args...), n.raw(args...)
			if unsignedZero(got) != unsignedZero(want) {
				t.Fatalf("seed %d: %q\n got %q\nwant %q", seed, args, got, want)
			}
		}
		compare("SET", "text", "x")
		if n.env.Table.Lookup([]byte("sadd")) != nil {
			compare("SADD", "set", "x", "y", "m1", "12")
			compare("SADD", "ints", "12", "-7", "5")
		}
		for range 1000 {
			args := g.command()
			compare(args...)
			compare(g.scan(n.encoding("a"))...)
			compare("ZRANGE", args[1], "0", "-1", "WITHSCORES")
			if want, got := encodingOf(oracle, args[1]), n.encoding(args[1]); got != want {
				t.Fatalf("seed %d: after %q, %s has encoding %q, want %q", seed, args, args[1], got, want)
			}
		}
	}
}

func encodingOf(oracle *redistest.Conn, key string) string {
	text := string(oracle.Raw("OBJECT", "ENCODING", key))
	if text[0] == '$' && text[1] != '-' {
		return strings.Split(text, "\r\n")[1]
	}
	return ""
}

func (n *zsetNode) encoding(key string) string {
	ks := n.engines[n.env.Topology.Load().Shard(slot.Of([]byte(key)))].KS
	var k keyspace.Key
	ks.KeyInSlot(&k, 0, slot.Of([]byte(key)), []byte(key))
	r := ks.Peek(&k)
	switch {
	case r == 0:
		return ""
	case ks.Kind(r) == keyspace.String:
		return "embstr"
	}
	return types.Of(ks.Kind(r)).Encoding(ks, r)
}
