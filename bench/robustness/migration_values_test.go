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

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/storage/rdb"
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

// sourceLimits lists further settings, in the format of encodingLimits, that are applied only to Redis and Valkey.
// Older servers reject some of them.
var sourceLimits = [][]string{
	{"set-max-listpack-entries", "0", "5", "128", "512"},
	{"set-max-listpack-value", "0", "64", "5000"},
	{"list-compress-depth", "0", "1"},
	{"rdbcompression", "yes", "no"},
	{"repl-diskless-sync", "yes", "no"},
	{"repl-diskless-load", "disabled", "swapdb"},
	{"repl-rdb-channel", "yes", "no"},
	{"dual-channel-replication-enabled", "yes", "no"},
	{"array-slice-size", "256", "4096"},
}

// generator generates random values and commands.
type generator struct {
	*rand.Rand
	features []feature
}

// fork returns an independent generator, for another goroutine.
func (g generator) fork() generator {
	return generator{rand.New(rand.NewPCG(g.Uint64(), 0)), g.features}
}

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
	case "future":
		return fmt.Sprintf("9000000000000-%d", g.IntN(20))
	case "field":
		return fmt.Sprint("f", g.IntN(4))
	case "policy":
		return oneOf(g, "KEEPREF", "DELREF", "ACKED")
	case "payload":
		return string(rdb.AppendFooter([]byte("\x00\x08restored")))
	case "library":
		return fmt.Sprintf("#!lua name=l%d\nredis.register_function('f%[1]d', function() return %d end)",
			g.IntN(3), g.IntN(9))
	case "libraries":
		return string(rdb.LibrariesPayload([]string{g.placeholder("library", key)}))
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
			for _, f := range g.features {
				if f.values != "" {
					add("", 3, strings.ReplaceAll(f.values, "{i}", strconv.Itoa(i)))
				}
			}
		}
		add("", 8, "EXPIRE {any} {ttl}")
	}
	return commands
}

// writes returns each write of the features once, in a random order.
func (g generator) writes() (commands [][]string) {
	var templates []string
	for _, f := range g.features {
		templates = append(templates, f.templates()...)
	}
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
	// Replicated commands do not preserve the bytes of a HyperLogLog, idle consumers, or group and delivery counters.
	replicated fidelity = iota
	serialized
)

// readAll returns a description of every key on a server, using only client commands.
func readAll(t *testing.T, addr string, f fidelity) map[string]string {
	t.Helper()
	return readKeys(t, addr, f, func(string) bool { return true })
}

// readKeys is like readAll, but reads only the keys for whose entry in the result keep returns true.
func readKeys(t *testing.T, addr string, f fidelity, keep func(entry string) bool) map[string]string {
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
			entry := fmt.Sprintf("%s in database %d", key, db)
			if key == "brief" || !keep(entry) {
				continue
			}
			info := query([]string{"TYPE", key}, []string{"PEXPIRETIME", key})
			read := map[string][]string{
				"string": {"GET", key}, "list": {"LRANGE", key, "0", "-1"}, "set": {"SMEMBERS", key},
				"hash":   {"HGETALL", key},
				"zset":   {"ZRANGE", key, "0", "-1", "WITHSCORES"},
				"stream": {"XINFO", "STREAM", key, "FULL", "COUNT", "0"},
				"array":  {"ARSCAN", key, "0", "18446744073709551614"},
			}[string(info[0].Text)]
			if strings.HasPrefix(key, "hll") && f != serialized {
				read[0] = "PFCOUNT"
			}
			value := query(read)[0]
			lines := describeValue(t, string(info[0].Text), value, f)
			switch string(info[0].Text) {
			case "array":
				lines = append(lines, quoteReply(query([]string{"ARNEXT", key})[0]))
			case "hash":
				lines = append(lines, describeFieldExpiries(t, c, key, value.Elems)...)
			}
			all[entry] = fmt.Sprintf("%s, expires %s\n%s", info[0].Text, info[1].Text, strings.Join(lines, "\n"))
		}
	}
	var codes []string
	for _, l := range query([]string{"FUNCTION", "LIST", "WITHCODE"})[0].Elems {
		codes = append(codes, quoteReply(namedFields(l)["library_code"]))
	}
	slices.Sort(codes)
	all[librariesKey] = strings.Join(codes, "\n")
	return all
}

// librariesKey is the entry for the function libraries in a result of readAll.
const librariesKey = "the function libraries"

// fieldExpiryLine starts each line of describeFieldExpiries.
const fieldExpiryLine = "field expiry"

// describeFieldExpiries returns a line for each field that expires, given a hash's fields and values.
func describeFieldExpiries(t *testing.T, c *client.Conn, key string, pairs []client.Value) (lines []string) {
	var fields []string
	for pair := range slices.Chunk(pairs, 2) {
		fields = append(fields, string(pair[0].Text))
	}
	v, err := pipeline(c, append([]string{"HPEXPIRETIME", key, "FIELDS", strconv.Itoa(len(fields))}, fields...))
	if err != nil || v[0].Kind == client.Error && !strings.HasPrefix(string(v[0].Text), "ERR unknown command") {
		t.Fatalf("HPEXPIRETIME %s: %v %v", key, v, err)
	}
	for i, expiry := range v[0].Elems {
		if string(expiry.Text) != "-1" {
			lines = append(lines, fmt.Sprintf("%s %q %s", fieldExpiryLine, fields[i], expiry.Text))
		}
	}
	slices.Sort(lines)
	return lines
}

// describeValue returns a canonical, server-independent description of a value.
func describeValue(t *testing.T, kind string, v client.Value, f fidelity) (lines []string) {
	switch kind {
	case "string":
		return []string{quoteReply(v)}
	case "stream":
		return describeStream(namedFields(v), f)
	case "list", "set", "array":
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
	deleted := s["max-deleted-entry-id"]
	if f == replicated && string(deleted.Text) == "0-1" { // No command can tell a downstream server to return to 0-0.
		deleted.Text = []byte("0-0")
	}
	add(s["length"], s["last-generated-id"], deleted, s["entries-added"])
	if tracked := string(s["iids-tracked"].Text); tracked != "" && tracked != "0" {
		add(s["idmp-duration"], s["idmp-maxsize"], s["pids-tracked"], s["iids-tracked"])
	}
	for _, entry := range s["entries"].Elems {
		add(entry)
	}
	for _, group := range s["groups"].Elems {
		g := namedFields(group)
		add(g["name"], g["last-delivered-id"])
		for _, p := range g["pending"].Elems {
			if f == serialized {
				add(p)
			} else {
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
