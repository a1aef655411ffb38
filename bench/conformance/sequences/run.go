package sequences

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// A Comparer runs sequences on a redis-server and on one or more Troupe nodes, and compares the results.
type Comparer struct {
	redis, troupe *server
	hasSort       bool // the current sequence contains a SORT
}

// A server is one side of the comparison, with a connection to each of its nodes.
type server struct {
	name  string
	nodes []*client.Conn
	err   error // first connection error; nothing is sent after it
}

// A Difference describes the first point at which the two servers diverged.
type Difference struct {
	Call        int // index in Sequence.Calls, or len(Calls) if the final keys differ
	Description string
}

// errNoReply means that a connection closed or a reply timed out.
var errNoReply = errors.New("no reply")

// NewComparer connects to the servers, using RESP version resp.
func NewComparer(redis string, troupe []string, resp int) (*Comparer, error) {
	cmp := &Comparer{redis: &server{name: "redis-server"}, troupe: &server{name: "troupe"}}
	for range troupe {
		if err := cmp.redis.dial(redis, resp); err != nil {
			return nil, err
		}
	}
	for _, addr := range troupe {
		if err := cmp.troupe.dial(addr, resp); err != nil {
			return nil, err
		}
	}
	// An idle Redis checks the timeouts of blocked clients only hz times per second.
	cmp.redis.requester(0)("CONFIG", "SET", "hz", "500")
	return cmp, cmp.err()
}

func (s *server) dial(addr string, resp int) error {
	c, err := client.Dial(addr, replyTimeout)
	if err != nil {
		return err
	}
	s.nodes = append(s.nodes, c)
	if resp == 3 {
		_, err = c.Do(replyTimeout, "HELLO", "3")
	}
	return err
}

// Close closes the connections.
func (cmp *Comparer) Close() {
	for _, s := range []*server{cmp.redis, cmp.troupe} {
		for _, c := range s.nodes {
			_ = c.Close()
		}
	}
}

// read reads a reply from the given node. After a connection error, this call and all later calls return that error as
// an error reply.
func (s *server) read(node int) client.Value {
	if s.err == nil {
		v, err := s.nodes[node].Read(replyTimeout)
		if err == nil {
			return v
		}
		s.err = fmt.Errorf("%s: %w: %w", s.name, errNoReply, err)
	}
	return client.Value{Kind: client.Error, Text: []byte(s.err.Error())}
}

func (s *server) requester(node int) requester {
	return func(args ...string) client.Value {
		s.send(node, client.AppendCommand(nil, args...))
		return s.read(node)
	}
}

func (s *server) send(node int, commands []byte) {
	if s.err == nil {
		s.err = s.nodes[node].SendRaw(commands)
	}
}

// maxPipeline is the maximum number of calls sent in one pipeline.
const maxPipeline = 32

// Run flushes both servers and runs seq on them. It returns the first difference, or nil if there is none.
func (cmp *Comparer) Run(seq Sequence) (*Difference, error) {
	if err := cmp.prepare(seq.Setup); err != nil {
		return nil, err
	}
	cmp.hasSort = slices.ContainsFunc(seq.Calls, containsSort)
	for from := 0; from < len(seq.Calls); {
		end := from + 1
		if first := &seq.Calls[from]; first.Inner != nil || !isNondeterministic(first.Args) {
			for end < len(seq.Calls) && end < from+maxPipeline && seq.Calls[end].Node == first.Node &&
				!isNondeterministic(seq.Calls[end].Args) {
				end++
			}
			if d := cmp.runPipeline(seq.Calls[from:end]); d != nil {
				d.Call += from
				return d, cmp.err()
			}
		} else if diff := checkerFor(first.Args)(cmp.redis.requester(first.Node), cmp.troupe.requester(first.Node),
			first.Args); diff != "" {
			return &Difference{from, diff}, cmp.err()
		}
		from = end
	}
	if diff := cmp.compareKeys(); diff != "" {
		return &Difference{len(seq.Calls), diff}, cmp.err()
	}
	return nil, cmp.err()
}

func containsSort(c Call) bool {
	return slices.ContainsFunc(c.Inner, containsSort) ||
		len(c.Args) > 0 && strings.HasPrefix(strings.ToLower(c.Args[0]), "sort")
}

// err returns the connection errors that make the Comparer unusable, if any.
func (cmp *Comparer) err() error { return errors.Join(cmp.redis.err, cmp.troupe.err) }

// prepare configures both servers with Redis's defaults, overridden by setup, and flushes them.
func (cmp *Comparer) prepare(setup [][2]string) error {
	for _, pair := range slices.Concat(defaults, setup) {
		for _, s := range []*server{cmp.redis, cmp.troupe} {
			if current := s.requester(0)("CONFIG", "GET", pair[0]); len(current.Elems) == 2 &&
				string(current.Elems[1].Text) == pair[1] {
				continue
			}
			if v := s.requester(0)("CONFIG", "SET", pair[0], pair[1]); v.Kind != client.Simple {
				return fmt.Errorf("%s: CONFIG SET %s %s: %s", s.name, pair[0], pair[1], v.Format())
			}
		}
	}
	cmp.redis.requester(0)("FLUSHALL")
	cmp.troupe.requester(0)("FLUSHALL")
	return cmp.err()
}

// runPipeline sends calls in one pipeline and compares their replies.
func (cmp *Comparer) runPipeline(calls []Call) *Difference {
	var buf []byte
	for i := range calls {
		for _, line := range calls[i].Lines() {
			buf = client.AppendCommand(buf, line...)
		}
	}
	node := calls[0].Node
	cmp.redis.send(node, buf)
	cmp.troupe.send(node, buf)
	var first *Difference
	for i := range calls {
		if diff := cmp.compare(&calls[i]); diff != "" && first == nil {
			first = &Difference{i, diff}
		}
	}
	return first
}

// equivalent extends the package-level equivalent to ignore a side effect of SORT: Redis converts a sorted set to a
// skiplist regardless of its size. Troupe does not have to reproduce that.
func (cmp *Comparer) equivalent(args []string, want, got client.Value) bool {
	converted := cmp.hasSort && commandName(args) == "object encoding" && string(want.Text) == "skiplist" &&
		string(got.Text) == "listpack"
	return converted || equivalent(args, want, got)
}

// compare reads both servers' replies to a call and describes how they differ. It returns "" if they match.
func (cmp *Comparer) compare(c *Call) string {
	if c.Inner == nil {
		want, got := cmp.redis.read(c.Node), cmp.troupe.read(c.Node)
		if cmp.equivalent(c.Args, want, got) {
			return ""
		}
		return formatDiff(want, got)
	}
	diff := ""
	var queued []*Call
	for i := range len(c.Inner) + 1 {
		want, got := cmp.redis.read(c.Node), cmp.troupe.read(c.Node)
		if !equal(want, got) && diff == "" {
			diff = formatDiff(want, got)
		}
		if i > 0 && want.Kind != client.Error {
			queued = append(queued, &c.Inner[i-1])
		}
	}
	want, got := cmp.redis.read(c.Node), cmp.troupe.read(c.Node)
	switch {
	case diff != "":
	case len(want.Elems) != len(got.Elems) || len(want.Elems) != len(queued):
		if !equal(want, got) {
			return formatDiff(want, got)
		}
	default:
		for i, q := range queued {
			if !cmp.equivalent(q.Args, want.Elems[i], got.Elems[i]) {
				return "in EXEC, " + FormatCommand(q.Args) + "\n" + formatDiff(want.Elems[i], got.Elems[i])
			}
		}
	}
	return diff
}

// databases lists the databases that sequences write to.
var databases = []string{"0", "1"}

// compareKeys compares all keys, including their encodings, expiry times and consumer groups.
func (cmp *Comparer) compareKeys() string {
	for _, db := range databases {
		list := [][]string{{"SELECT", db}, {"KEYS", "*"}}
		want, got := sorted(cmp.redis.pipeline(list)[1], 1), sorted(cmp.troupe.pipeline(list)[1], 1)
		if !equal(want, got) {
			return "database " + db + ", KEYS *\n" + formatDiff(want, got)
		}
		var queries [][]string
		for _, k := range want.Elems {
			queries = append(queries, inspectCommands(string(k.Text))...)
		}
		queries = append(queries, []string{"SELECT", "0"})
		wants, gots := cmp.redis.pipeline(queries), cmp.troupe.pipeline(queries)
		for i, line := range queries {
			if !cmp.equivalent(line, wants[i], gots[i]) {
				return "database " + db + ", " + FormatCommand(line) + "\n" + formatDiff(wants[i], gots[i]) +
					cmp.diffContents(db, line)
			}
		}
	}
	return ""
}

// pipeline sends commands in one pipeline and returns their replies.
func (s *server) pipeline(lines [][]string) []client.Value {
	var sent []byte
	for _, line := range lines {
		sent = client.AppendCommand(sent, line...)
	}
	s.send(0, sent)
	out := make([]client.Value, len(lines))
	for i := range lines {
		out[i] = s.read(0)
	}
	return out
}

// inspectCommands returns the commands that report the full state of a key.
func inspectCommands(key string) [][]string {
	if key[0] == 'd' {
		return [][]string{{"ZRANGE", key, "0", "-1", "WITHSCORES"}}
	}
	all := [][]string{{"DEBUG", "DIGEST-VALUE", key}, {"OBJECT", "ENCODING", key}, {"PEXPIRETIME", key}}
	if strings.HasPrefix(key, "x") {
		all = append(all, []string{"XINFO", "STREAM", key, "FULL", "COUNT", "0"})
	}
	if strings.HasPrefix(key, "a") {
		all = append(all, []string{"ARNEXT", key})
	}
	return all
}

// readCommands maps each type to the command that reads a whole value.
var readCommands = map[string][]string{"string": {"GET"}, "list": {"LRANGE", "0", "-1"}, "set": {"SMEMBERS"},
	"hash": {"HGETALL"},
	"zset": {"ZRANGE", "0", "-1", "WITHSCORES"}, "stream": {"XRANGE", "-", "+"},
	"array": {"ARSCAN", "0", "18446744073709551614"}}

// diffContents formats a key's value on both servers. query is the command that revealed a difference in that key.
func (cmp *Comparer) diffContents(db string, query []string) string {
	key := query[len(query)-1]
	if query[0] == "XINFO" {
		key = query[2]
	}
	defer cmp.redis.pipeline([][]string{{"SELECT", "0"}})
	defer cmp.troupe.pipeline([][]string{{"SELECT", "0"}})
	commands := [][]string{{"SELECT", db}, {"TYPE", key}}
	read := readCommands[string(cmp.redis.pipeline(commands)[1].Text)]
	if read == nil {
		return ""
	}
	commands[1] = append([]string{read[0], key}, read[1:]...)
	return "\n" + FormatCommand(commands[1]) + "\n" +
		formatDiff(cmp.redis.pipeline(commands)[1], cmp.troupe.pipeline(commands)[1])
}
