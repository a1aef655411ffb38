package robustness

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/gateway/client"
)

// keysPerType is the number of keys of each type per database. It is small so that random commands hit existing values.
const keysPerType = 4

var migrationDatabases = []string{"0", "1", "15"}

// encodingLimits lists the settings that select an encoding. Each row is a setting's name followed by the values that
// the source or the node may use.
var encodingLimits = [][]string{
	{"hash-max-listpack-entries", "0", "5", "128", "512"},
	{"hash-max-listpack-value", "0", "8", "64", "5000"},
	{"zset-max-listpack-entries", "0", "5", "128", "512"},
	{"zset-max-listpack-value", "0", "8", "64", "5000"},
	{"set-max-intset-entries", "0", "5", "128", "512"},
	{"list-max-listpack-size", "1", "5", "128", "-1", "-2", "-5"},
	{"stream-node-max-entries", "0", "1", "5", "100"},
	{"stream-node-max-bytes", "0", "100", "4096"},
	{"hll-sparse-max-bytes", "0", "100", "3000"},
}

// sourceLimits lists further settings, in the format of encodingLimits, that are applied only to the source. Older
// servers reject some of them.
var sourceLimits = [][]string{
	{"set-max-listpack-entries", "0", "5", "128", "512"},
	{"set-max-listpack-value", "0", "64", "5000"},
	{"list-compress-depth", "0", "1"},
	{"rdbcompression", "yes", "no"},
	{"repl-diskless-sync", "yes", "no"},
	{"aof-use-rdb-preamble", "yes", "no"},
}

// writeCommands lists the write commands of Redis 7.0. A placeholder in braces is replaced with a random value, and a
// semicolon separates commands that are sent together.
//
//nolint:lll // The lines of a raw string literal cannot be wrapped.
var writeCommands = strings.Split(
	`SET {string} {e}|SET {string} {e} EX {ttl}|SET {string} {e} XX KEEPTTL GET|SETNX {string} {e}
SETEX {string} {ttl} {e}|PSETEX {string} 90000000 {e}|GETSET {string} {e}|GETDEL {string}|GETEX {string} EX {ttl}
GETEX {string} PERSIST|APPEND {string} {e}|SETRANGE {string} {n} {e}|MSET {string} {e} {string} {e}|MSETNX {string} {e}
INCR {number}|DECR {number}|INCRBY {number} {n}|DECRBY {number} {n}|INCRBYFLOAT {float} 0.1
SETBIT {bitmap} {ttl} 1|BITFIELD {bitmap} OVERFLOW SAT INCRBY i7 {n} 50 SET u9 {n} 300|BITOP XOR {bitmap} {bitmap} {bitmap}
BITOP NOT {bitmap} {bitmap}|PFADD {hll} {e} {e}|PFMERGE {hll} {hll} {hll}|PFCOUNT {hll}
GEOADD {geo} {lon} {lat} {e}|GEOSEARCHSTORE {geo} {geo} FROMLONLAT {lon} {lat} BYRADIUS 9000 km
GEORADIUS {geo} {lon} {lat} 9000 km STORE {geo}|GEOADD {geo} CH 1 2 m;GEORADIUSBYMEMBER {geo} m 9000 km STORE {geo}
LPUSH {list} {e} {e}|RPUSH {list} {e}|LPUSHX {list} {e}|RPUSHX {list} {e}|LPOP {list}|RPOP {list} 2|LSET {list} 0 {e}
LINSERT {list} AFTER {e} {e}|LREM {list} 0 {e}|LTRIM {list} 1 -2|LMOVE {list} {list} LEFT RIGHT|RPOPLPUSH {list} {list}
LMPOP 2 {list} {list} LEFT COUNT 2|SORT {list} ALPHA STORE {list}|SORT {set} BY nosort STORE {list}
MULTI;BLPOP {list} 0;BRPOP {list} 0;BLMOVE {list} {list} RIGHT LEFT 0;BRPOPLPUSH {list} {list} 0;BLMPOP 0 1 {list} RIGHT;EXEC
HSET {hash} {e} {e}|HMSET {hash} {e} {e}|HSETNX {hash} {e} {e}|HDEL {hash} {e} n|HINCRBY {hash} n {n}|HINCRBYFLOAT {hash} f 0.1
SADD {set} {e} {n}|SREM {set} {e}|SPOP {set}|SPOP {set} 3|SMOVE {set} {set} {n}|SUNIONSTORE {set} {set} {set}
SINTERSTORE {set} {set} {set}|SDIFFSTORE {set} {set} {set}
ZADD {zset} {score} {e}|ZADD {zset} GT INCR 0.1 m|ZINCRBY {zset} {score} {e}|ZREM {zset} {e}|ZPOPMIN {zset}|ZPOPMAX {zset} 2
ZMPOP 1 {zset} MIN|ZREMRANGEBYRANK {zset} 1 2|ZREMRANGEBYSCORE {zset} 0 0.5|ZRANGESTORE {zset} {zset} 1 -1
ZUNIONSTORE {zset} 2 {zset} {zset} AGGREGATE MAX|ZINTERSTORE {zset} 1 {zset} WEIGHTS 0.5|ZDIFFSTORE {zset} 2 {zset} {zset}
MULTI;BZPOPMIN {zset} 0;BZPOPMAX {zset} 0;BZMPOP 0 1 {zset} MAX;EXEC|ZADD lex 0 {e} 0 {e};ZREMRANGEBYLEX lex [a [f
XADD {stream} * {e} {e}|XADD {stream} NOMKSTREAM MAXLEN ~ 100 * a {e}|XADD {stream} MINID ~ {n} LIMIT 9 * a {e}
XTRIM {stream} MAXLEN ~ 120|XTRIM {stream} MINID 3|XDEL {stream} {id}|XACK {stream} {group} {id}|XSETID {stream} 9000000000000-{n}
XGROUP CREATE {stream} {group} 0 MKSTREAM|XGROUP SETID {stream} {group} {id}|XGROUP DESTROY {stream} g2
XGROUP CREATECONSUMER {stream} {group} {consumer}|XGROUP DELCONSUMER {stream} {group} {consumer}
XREADGROUP GROUP {group} {consumer} COUNT 3 STREAMS {stream} >|XREADGROUP GROUP {group} {consumer} COUNT 1 NOACK STREAMS {stream} >
XCLAIM {stream} {group} {consumer} 0 {id} {id} FORCE|XAUTOCLAIM {stream} {group} {consumer} 0 0 COUNT 2
EXPIRE {any} {ttl}|EXPIRE {any} {ttl} GT|PEXPIRE {any} 90000000 NX|EXPIREAT {any} 9000000000|PEXPIREAT {string} 1|PERSIST {any}
DEL {string}|UNLINK {list}|RENAME {hash} {hash}|RENAMENX {set} {set}|COPY {zset} {zset} REPLACE|COPY {stream} {stream} DB {db}
MOVE {any} {db}|SELECT {db}|SWAPDB {db} {db}|SET brief {e} PX 1|PUBLISH channel {e}|SPUBLISH channel {e}
EVAL redis.call('HINCRBYFLOAT',KEYS[1],'f',1.5)redis.call('SPOP',KEYS[2]) 2 {hash} {set}`, "\n")

// generator generates random values and commands.
type generator struct{ *rand.Rand }

func oneOf[T any](g generator, choices ...T) T { return choices[g.IntN(len(choices))] }

// integer returns a number near the boundary between two integer encoding widths.
func (g generator) integer() string {
	boundary := int64(1)<<oneOf(g, 0, 4, 7, 12, 15, 23, 31, 62) + g.Int64N(5) - 2
	return strconv.FormatInt(oneOf(g, boundary, -boundary, math.MaxInt64, math.MinInt64, g.Int64N(1000)), 10)
}

func (g generator) element() string {
	switch g.IntN(8) {
	case 0, 1:
		return g.integer()
	case 2:
		return oneOf(g, "", "-0", "007", "+1", "1.0", " 1", "9223372036854775808", "\x00", "\xff\r\n")
	case 3:
		return strings.Repeat(oneOf(g, "a", "\xfe"), oneOf(g, 8, 9, 20, 21, 63, 64, 65, 127, 128, 300, 300, 4096))
	}
	text := make([]byte, 1+g.IntN(7))
	for i := range text {
		text[i] = byte(g.IntN(256))
	}
	return string(text)
}

func (g generator) score() string {
	random := strconv.FormatFloat(g.NormFloat64(), 'g', -1, 64)
	return oneOf(g, random, random, g.integer(),
		oneOf(g, "inf", "-inf", "0", "0.1", "1e17", "1.7976931348623157e308", "3e-308"))
}

// expand returns the commands of a template, with key substituted for {key}.
func (g generator) expand(template, key string) (commands [][]string) {
	for command := range strings.SplitSeq(template, ";") {
		args := strings.Fields(command)
		for i, w := range args {
			if name, ok := strings.CutPrefix(w, "{"); ok {
				args[i] = g.placeholder(strings.TrimSuffix(name, "}"), key)
			}
		}
		commands = append(commands, args)
	}
	return commands
}

func (g generator) placeholder(name, key string) string {
	switch name {
	case "key":
		return key
	case "e":
		return g.element()
	case "integer":
		return g.integer()
	case "short":
		return fmt.Sprint("m", g.IntN(1e6))
	case "score":
		return g.score()
	case "n":
		return strconv.Itoa(g.IntN(20))
	case "ttl":
		return strconv.Itoa(90_000 + g.IntN(1000))
	case "lon", "lat":
		return fmt.Sprint(g.Float64()*160 - 80)
	case "id":
		return fmt.Sprintf("%d-0", 1+g.IntN(12))
	case "group", "consumer":
		return fmt.Sprintf("%.1s%d", name, g.IntN(3))
	case "db":
		return oneOf(g, migrationDatabases...)
	case "any":
		name = oneOf(g, "string", "bitmap", "hll", "geo", "list", "hash", "set", "zset", "stream")
	}
	return fmt.Sprintf("%s:%d", name, g.IntN(keysPerType))
}

// values returns commands that create values of every type, with sizes both below and above every encoding limit.
func (g generator) values() (commands [][]string) {
	add := func(key string, times int, template string) {
		for range times {
			commands = append(commands, g.expand(template, key)...)
		}
	}
	size := func() int { return oneOf(g, 1, 2, 5, 6, 7, 40, 128, 129, 200, 513) }
	for _, db := range migrationDatabases {
		add(db, 1, "SELECT {key}")
		for i := range keysPerType {
			key := func(kind string) string { return fmt.Sprintf("%s:%d", kind, i) }
			e := oneOf(g, "{e}", "{short}", "{integer}")
			add(key("string"), 1, "SET {key} {e}")
			add(key("string"), g.IntN(3)/2, "SETRANGE {key} {ttl} {e}")
			add(key("number"), 1, "SET {key} {integer}")
			add(key("bitmap"), 3, "SETBIT {key} {ttl} 1")
			add(key("hll"), size(), "PFADD {key} {short}")
			add(key("geo"), size(), "GEOADD {key} {lon} {lat} "+e)
			add(key("list"), size(), "RPUSH {key} "+e)
			add(key("hash"), size(), "HSET {key} "+e+" "+oneOf(g, e, "{e}"))
			add(key("set"), size(), "SADD {key} "+e)
			add(key("zset"), size(), "ZADD {key} {score} "+e)
			for id := range size() {
				add(key("stream"), 1,
					fmt.Sprintf("XADD {key} %d-0 %s", id+1, oneOf(g, "a {e} b {e}", "a {e} b {e}", "{e} {e}")))
			}
			add(key("stream"), g.IntN(4),
				"XGROUP CREATE {key} {group} 0;XGROUP CREATECONSUMER {key} {group} {consumer}")
			add(key("stream"), 5,
				"XREADGROUP GROUP {group} {consumer} COUNT {n} STREAMS {key} >;XACK {key} {group} {id}")
			add(key("stream"), g.IntN(4), "XDEL {key} {id};XCLAIM {key} {group} {consumer} 0 {id}")
			add(key("stream"), g.IntN(6)/5, "XTRIM {key} MAXLEN 0")
		}
		add("", 8, "EXPIRE {any} {ttl}")
	}
	return commands
}

// writes returns each of writeCommands once, in a random order.
func (g generator) writes() (commands [][]string) {
	templates := strings.Split(strings.Join(writeCommands, "|"), "|")
	for _, i := range g.Perm(len(templates)) {
		commands = append(commands, g.expand(templates[i], "")...)
	}
	return commands
}

// pipeline sends commands together and returns their replies, including error replies.
func pipeline(c *client.Conn, commands ...[]string) ([]client.Value, error) {
	var text []byte
	for _, command := range commands {
		args := make([][]byte, len(command))
		for i, word := range command {
			args[i] = []byte(word)
		}
		text = append(text, client.Command(args...)...)
	}
	go func() { _ = c.SendRaw(text) }() // if the write fails, a read fails too
	replies := make([]client.Value, len(commands))
	for i := range replies {
		var err error
		if replies[i], err = c.Read(time.Minute); err != nil {
			return nil, err
		}
	}
	return replies, nil
}

// fidelity specifies how much of a value a transfer method preserves. Some methods lose details even between two Redis
// servers.
type fidelity int

const (
	// A rewritten AOF loses pending entries whose stream entry was deleted.
	rewritten fidelity = iota
	// Replicated commands do not preserve the bytes of a HyperLogLog, idle consumers, or group and delivery counters.
	replicated
	serialized
)

// readAll returns a description of every key on a server, using only client commands.
func readAll(t *testing.T, addr string, f fidelity) map[string]string {
	t.Helper()
	c, all := dial(t, addr), map[string]string{}
	defer c.Close()
	query := func(commands ...[]string) []client.Value {
		replies, err := pipeline(c, commands...)
		if i := slices.IndexFunc(replies, func(v client.Value) bool { return v.Kind == client.Error }); err != nil ||
			i >= 0 {
			t.Fatalf("%q at %s: %v %.200v", commands, addr, err, replies)
		}
		return replies
	}
	for db := range 16 {
		for _, name := range query([]string{"SELECT", strconv.Itoa(db)}, []string{"KEYS", "*"})[1].Elems {
			key := string(name.Text)
			if key == "brief" {
				continue
			}
			info := query([]string{"TYPE", key}, []string{"PEXPIRETIME", key})
			read := map[string][]string{
				"string": {"GET", key}, "list": {"LRANGE", key, "0", "-1"}, "set": {"SMEMBERS", key},
				"hash":   {"HGETALL", key},
				"zset":   {"ZRANGE", key, "0", "-1", "WITHSCORES"},
				"stream": {"XINFO", "STREAM", key, "FULL", "COUNT", "0"},
			}[string(info[0].Text)]
			if strings.HasPrefix(key, "hll") && f != serialized {
				read[0] = "PFCOUNT"
			}
			all[fmt.Sprintf("%s in database %d", key, db)] = fmt.Sprintf("%s, expires %s\n%s",
				info[0].Text, info[1].Text,
				strings.Join(describeValue(t, string(info[0].Text), query(read)[0], f), "\n"))
		}
	}
	return all
}

// describeValue returns a canonical, server-independent description of a value.
func describeValue(t *testing.T, kind string, v client.Value, f fidelity) (lines []string) {
	switch kind {
	case "string":
		return []string{quoteReply(v)}
	case "stream":
		return describeStream(namedFields(v), f)
	case "list", "set":
		for _, e := range v.Elems {
			lines = append(lines, quoteReply(e))
		}
	default:
		for pair := range slices.Chunk(v.Elems, 2) {
			value := quoteReply(pair[1])
			if kind == "zset" {
				score, err := strconv.ParseFloat(string(pair[1].Text), 64)
				if err != nil {
					t.Fatal(err)
				}
				// Adding 0 removes negative zero, which Redis preserves only in some encodings.
				value = fmt.Sprint(score + 0)
			}
			lines = append(lines, quoteReply(pair[0])+" "+value)
		}
	}
	if kind == "set" || kind == "hash" {
		slices.Sort(lines)
	}
	return lines
}

func describeStream(s map[string]client.Value, f fidelity) (lines []string) {
	add := func(values ...client.Value) { lines = append(lines, quoteReply(client.Value{Elems: values})) }
	add(s["length"], s["last-generated-id"], s["max-deleted-entry-id"], s["entries-added"])
	exists := map[string]bool{}
	for _, entry := range s["entries"].Elems {
		add(entry)
		exists[string(entry.Elems[0].Text)] = true
	}
	for _, group := range s["groups"].Elems {
		g := namedFields(group)
		add(g["name"], g["last-delivered-id"])
		for _, p := range g["pending"].Elems {
			if f == serialized {
				add(p)
			} else if f == replicated || exists[string(p.Elems[0].Text)] {
				add(p.Elems[:2]...)
			}
		}
		if f == serialized {
			add(g["entries-read"])
			for _, consumer := range g["consumers"].Elems {
				c := namedFields(consumer)
				add(c["name"], c["seen-time"], c["pending"])
			}
		}
	}
	return lines
}

func namedFields(v client.Value) map[string]client.Value {
	fields := map[string]client.Value{}
	for pair := range slices.Chunk(v.Elems, 2) {
		fields[string(pair[0].Text)] = pair[1]
	}
	return fields
}

func quoteReply(v client.Value) string {
	if len(v.Elems) == 0 {
		return strconv.Quote(string(v.Text))
	}
	var parts []string
	for _, e := range v.Elems {
		parts = append(parts, quoteReply(e))
	}
	return "[" + strings.Join(parts, " ") + "]"
}
