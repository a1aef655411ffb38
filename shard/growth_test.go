package shard_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/enginetest"
)

var elements = flag.Int("elements", 100_000, "size of the largest values that BenchmarkGrowth compares")

// growthCommands lists commands whose cost must grow at most logarithmically with the size of the value. N stands for
// one of the value's elements. Whatever one command in a sequence adds, the next one removes.
//
//nolint:lll // The lines of a raw string literal cannot be wrapped.
var growthCommands = map[string]string{
	"string": `GETRANGE string N N|SETRANGE string N x|GETBIT string N|SETBIT string N 1|BITFIELD string GET u8 N|BITFIELD_RO string GET u8 N|STRLEN string
GET key:N|SET key:N 1|SET key:N 1 EX 100|GETSET key:N 1|GETEX key:N EX 100|INCR key:N|DECR key:N|INCRBY key:N 2|DECRBY key:N 2|INCRBYFLOAT key:N 2
APPEND key:N x|SETEX key:N 100 1|PSETEX key:N 100000 1|SETNX key:N 1|SET new 1;GETDEL new|EXPIRE key:N 100|PEXPIRE key:N 100000|EXPIREAT key:N 9999999999
PEXPIREAT key:N 9999999999999|EXPIRETIME key:N|PEXPIRETIME key:N|TTL key:N|PTTL key:N|PERSIST key:N|TYPE key:N|OBJECT ENCODING key:N`,
	"list": `LLEN list|LPUSH list x;LPOP list|RPUSH list x;RPOP list|LPUSHX list x;RPOP list|RPUSHX list x;LPOP ` +
		`list|LRANGE list 0 9|LRANGE list -10 -1`,
	"hash": `HGET hash f:N|HSET hash f:N 1|HSET hash new 1;HDEL hash new|HSETNX hash f:N 1|HEXISTS hash f:N|HINCRBY hash f:N 1|HINCRBYFLOAT hash f:N 1
HLEN hash|HSTRLEN hash f:N|HMGET hash f:N f:N|HRANDFIELD hash|HSCAN hash 0|HEXPIRE hash 100 FIELDS 1 f:N|HTTL hash FIELDS 1 f:N
HSETEX hash EX 100 FIELDS 1 new 1;HGETEX hash EX 200 FIELDS 1 new;HPERSIST hash FIELDS 1 new;HGETDEL hash FIELDS 1 new`,
	"set": `SISMEMBER set m:N|SADD set m:N|SADD set new;SREM set new|SCARD set|SMISMEMBER set m:N m:N|SRANDMEMBER set|SADD set new;SPOP set|SSCAN set 0
SISMEMBER ints N|SADD ints N`,
	"zset": `ZSCORE zset m:N|ZADD zset N m:N|ZADD zset N new;ZREM zset new|ZINCRBY zset 1 m:N|ZCARD zset|ZCOUNT zset N +inf|ZLEXCOUNT zset [m:N +|ZMSCORE zset m:N
ZRANK zset m:N|ZREVRANK zset m:N|ZRANGE zset N N|ZREVRANGE zset N N|ZRANGEBYSCORE zset N +inf LIMIT 0 1|ZREVRANGEBYSCORE zset N -inf LIMIT 0 1
ZADD zset -1 new;ZPOPMIN zset|ZADD zset 1e99 new;ZPOPMAX zset|ZADD zset -1 new;ZREMRANGEBYRANK zset 0 0|ZADD zset -1 new;ZREMRANGEBYSCORE zset -1 -1
ZRANDMEMBER zset|ZSCAN zset 0|GEOADD zset 13.4 52.5 new;GEODIST zset new new;GEOHASH zset new;GEOPOS zset new;ZREM zset new`,
	"stream": `XLEN stream|XADD stream * f v;XTRIM stream MAXLEN E|XRANGE stream N N|XREVRANGE stream N N|XRANGE stream N + COUNT 1|XADD stream * f v;XTRIM stream MAXLEN = E
XACK stream g N-1;XCLAIM stream g c 0 N-1|XPENDING stream g|XINFO STREAM stream|XINFO GROUPS stream`,
}

// fill creates values with n elements.
func fill(h *enginetest.Harness, kind string, n int) {
	batchSize := 1000
	add := func(first string, element func(i int) string) {
		for from := 0; from < n; from += batchSize {
			args := strings.Fields(first)
			for i := from; i < min(from+batchSize, n); i++ {
				args = append(args, strings.Fields(element(i))...)
			}
			h.DoArgs(args...)
		}
	}
	switch kind {
	case "string":
		h.Do(fmt.Sprintf("SETRANGE string %d x", n))
		for i := range n {
			h.DoArgs("SET", fmt.Sprint("key:", i), "1")
		}
	case "list":
		add("RPUSH list", func(i int) string { return fmt.Sprint("e:", i) })
	case "hash":
		add("HSET hash", func(i int) string { return fmt.Sprintf("f:%d 1", i) })
	case "set":
		add("SADD set", func(i int) string { return fmt.Sprint("m:", i) })
		add("SADD ints", func(i int) string { return fmt.Sprint(i) })
	case "zset":
		add("ZADD zset", func(i int) string { return fmt.Sprintf("%d m:%d", i, i) })
	case "stream":
		for i := range n {
			h.DoArgs("XADD", "stream", fmt.Sprint(i, "-1"), "f", "v")
		}
		h.Do("XGROUP CREATE stream g 0")
		h.Do("~xreadgroup stream > 0 g c")
	}
}

// BenchmarkGrowth measures commands on values of 1,000 elements and more. The results for a command should be similar
// at all sizes, apart from cache misses.
//
//	go test ./shard -run '^$' -bench Growth -benchtime 20000x -elements 10000000
func BenchmarkGrowth(b *testing.B) {
	for _, kind := range []string{"string", "list", "hash", "set", "zset", "stream"} {
		for n := 1000; n <= *elements; n *= 100 {
			h := newPlainHarness(b)
			fill(h, kind, n)
			for _, line := range strings.FieldsFunc(growthCommands[kind], func(r rune) bool {
				return r == '|' || r == '\n'
			}) {
				b.Run(fmt.Sprintf("%s/elements=%d", strings.ReplaceAll(line, " ", "_"), n), func(b *testing.B) {
					lines := expandTemplate(line, n)
					for i := 0; b.Loop(); i++ {
						for _, args := range lines[i%len(lines)] {
							if reply := h.Raw(args); reply[0] == '-' {
								b.Fatalf("%s: %s", args, reply)
							}
						}
					}
				})
			}
		}
	}
}

// expandTemplate expands a line of growthCommands into many command sequences, each for a random element of an
// n-element value.
func expandTemplate(line string, n int) (sequences [][][][]byte) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 4096 {
		var commands [][][]byte
		element := fmt.Sprint(rng.IntN(n))
		for _, cmdLine := range strings.Split(line, ";") {
			var args [][]byte
			for _, w := range strings.Fields(cmdLine) {
				if w == "E" {
					w = fmt.Sprint(n)
				} else if name, rest, found := strings.Cut(w, "N"); found && (rest == "" || rest == "-1") &&
					strings.ToUpper(name) != name || w == "N" || w == "N-1" {
					w = name + element + rest
				}
				args = append(args, []byte(w))
			}
			commands = append(commands, args)
		}
		sequences = append(sequences, commands)
	}
	return sequences
}
