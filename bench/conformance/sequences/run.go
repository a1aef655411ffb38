package sequences

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/client"
)

// A Match is a redis-server and a Troupe of one or more nodes that sequences are run on.
type Comparer struct {
	redis, troupe *server
	hasSort       bool // the sequence has a SORT
}

// side is one of the two, with a connection to each node.
type server struct {
	name  string
	nodes []*client.Conn
	err   error // of a connection; nothing is sent any more
}

// A Difference is where two servers first were not the same.
type Difference struct {
	Call        int // of the sequence; one more than it has: its keys at the end
	Description string
}

// errBroken is a connection that ended, or a reply that did not come.
var errNoReply = errors.New("no reply")

// NewMatch connects to the servers. resp is the protocol to speak.
func NewComparer(redis string, troupe []string, resp int) (*Comparer, error) {
	m := &Comparer{redis: &server{name: "redis-server"}, troupe: &server{name: "troupe"}}
	for range troupe {
		if err := m.redis.dial(redis, resp); err != nil {
			return nil, err
		}
	}
	for _, addr := range troupe {
		if err := m.troupe.dial(addr, resp); err != nil {
			return nil, err
		}
	}
	// A Redis with nothing to do ends what blocks only as often as this, in a second.
	m.redis.requester(0)("CONFIG", "SET", "hz", "500")
	return m, m.err()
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
func (m *Comparer) Close() {
	for _, s := range []*server{m.redis, m.troupe} {
		for _, c := range s.nodes {
			_ = c.Close()
		}
	}
}

// read reads a reply; one that does not come is an error reply, and the last.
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
		s.send(node, client.Command(toBytes(args)...))
		return s.read(node)
	}
}

func (s *server) send(node int, commands []byte) {
	if s.err == nil {
		s.err = s.nodes[node].SendRaw(commands)
	}
}

func toBytes(args []string) [][]byte {
	out := make([][]byte, len(args))
	for i, w := range args {
		out[i] = []byte(w)
	}
	return out
}

// pipelined is how many calls are sent at once.
const maxPipeline = 32

// Run runs a sequence on empty servers. There is no difference if it is nil.
func (m *Comparer) Run(seq Sequence) (*Difference, error) {
	if err := m.prepare(seq.Setup); err != nil {
		return nil, err
	}
	m.hasSort = slices.ContainsFunc(seq.Calls, containsSort)
	for from := 0; from < len(seq.Calls); {
		end := from + 1
		if first := &seq.Calls[from]; first.Inner != nil || !isNondeterministic(first.Args) {
			for end < len(seq.Calls) && end < from+maxPipeline && seq.Calls[end].Node == first.Node && !isNondeterministic(seq.Calls[end].Args) {
				end++
			}
			if d := m.runPipeline(seq.Calls[from:end]); d != nil {
				d.Call += from
				return d, m.err()
			}
		} else if diff := checkerFor(first.Args)(m.redis.requester(first.Node), m.troupe.requester(first.Node), first.Args); diff != "" {
			return &Difference{from, diff}, m.err()
		}
		from = end
	}
	if diff := m.compareKeys(); diff != "" {
		return &Difference{len(seq.Calls), diff}, m.err()
	}
	return nil, m.err()
}

func containsSort(c Call) bool {
	return slices.ContainsFunc(c.Inner, containsSort) || len(c.Args) > 0 && strings.HasPrefix(strings.ToLower(c.Args[0]), "sort")
}

// err is why the match cannot go on.
func (m *Comparer) err() error { return errors.Join(m.redis.err, m.troupe.err) }

// prepare gives both servers the settings, which are Redis's but for those of setup, and no keys.
func (m *Comparer) prepare(setup [][2]string) error {
	for _, pair := range slices.Concat(defaults, setup) {
		for _, s := range []*server{m.redis, m.troupe} {
			if current := s.requester(0)("CONFIG", "GET", pair[0]); len(current.Elems) == 2 && string(current.Elems[1].Text) == pair[1] {
				continue
			}
			if v := s.requester(0)("CONFIG", "SET", pair[0], pair[1]); v.Kind != client.Simple {
				return fmt.Errorf("%s: CONFIG SET %s %s: %s", s.name, pair[0], pair[1], v.Format())
			}
		}
	}
	m.redis.requester(0)("FLUSHALL")
	m.troupe.requester(0)("FLUSHALL")
	return m.err()
}

// together sends several calls in one pipeline and compares their replies.
func (m *Comparer) runPipeline(calls []Call) *Difference {
	var all []byte
	for i := range calls {
		for _, line := range calls[i].lines() {
			all = append(all, client.Command(toBytes(line)...)...)
		}
	}
	node := calls[0].Node
	m.redis.send(node, all)
	m.troupe.send(node, all)
	var first *Difference
	for i := range calls {
		if diff := m.compare(&calls[i]); diff != "" && first == nil {
			first = &Difference{i, diff}
		}
	}
	return first
}

// same also knows that SORT makes Redis's sorted sets large ones, whatever their size, which is no promise.
func (m *Comparer) equivalent(args []string, want, got client.Value) bool {
	converted := m.hasSort && commandName(args) == "object encoding" && string(want.Text) == "skiplist" && string(got.Text) == "listpack"
	return converted || equivalent(args, want, got)
}

// compare reads the replies to a call and tells how they differ.
func (m *Comparer) compare(c *Call) string {
	if c.Inner == nil {
		want, got := m.redis.read(c.Node), m.troupe.read(c.Node)
		if m.equivalent(c.Args, want, got) {
			return ""
		}
		return formatDiff(want, got)
	}
	diff := ""
	var queued []*Call
	for i := range len(c.Inner) + 1 {
		want, got := m.redis.read(c.Node), m.troupe.read(c.Node)
		if !equal(want, got) && diff == "" {
			diff = formatDiff(want, got)
		}
		if i > 0 && want.Kind != client.Error {
			queued = append(queued, &c.Inner[i-1])
		}
	}
	want, got := m.redis.read(c.Node), m.troupe.read(c.Node)
	switch {
	case diff != "":
	case len(want.Elems) != len(got.Elems) || len(want.Elems) != len(queued):
		if !equal(want, got) {
			return formatDiff(want, got)
		}
	default:
		for i, q := range queued {
			if !m.equivalent(q.Args, want.Elems[i], got.Elems[i]) {
				return "in EXEC, " + FormatCommand(q.Args) + "\n" + formatDiff(want.Elems[i], got.Elems[i])
			}
		}
	}
	return diff
}

// databases are those that sequences put keys into.
var databases = []string{"0", "1"}

// compareKeys compares all keys with their encodings and times, and what groups of consumers have.
func (m *Comparer) compareKeys() string {
	for _, db := range databases {
		list := [][]string{{"SELECT", db}, {"KEYS", "*"}}
		want, got := sorted(m.redis.pipeline(list)[1], 1), sorted(m.troupe.pipeline(list)[1], 1)
		if !equal(want, got) {
			return "database " + db + ", KEYS *\n" + formatDiff(want, got)
		}
		var queries [][]string
		for _, k := range want.Elems {
			queries = append(queries, inspectCommands(string(k.Text))...)
		}
		queries = append(queries, []string{"SELECT", "0"})
		wants, gots := m.redis.pipeline(queries), m.troupe.pipeline(queries)
		for i, line := range queries {
			if !m.equivalent(line, wants[i], gots[i]) {
				return "database " + db + ", " + FormatCommand(line) + "\n" + formatDiff(wants[i], gots[i]) + m.diffContents(db, line)
			}
		}
	}
	return ""
}

// all sends commands at once and reads their replies.
func (s *server) pipeline(lines [][]string) []client.Value {
	var sent []byte
	for _, line := range lines {
		sent = append(sent, client.Command(toBytes(line)...)...)
	}
	s.send(0, sent)
	out := make([]client.Value, len(lines))
	for i := range lines {
		out[i] = s.read(0)
	}
	return out
}

// aboutKey are the commands that say all about a key.
func inspectCommands(key string) [][]string {
	if key[0] == 'd' {
		return [][]string{{"ZRANGE", key, "0", "-1", "WITHSCORES"}}
	}
	all := [][]string{{"DEBUG", "DIGEST-VALUE", key}, {"OBJECT", "ENCODING", key}, {"PEXPIRETIME", key}}
	if strings.HasPrefix(key, "x") {
		all = append(all, []string{"XINFO", "STREAM", key, "FULL", "COUNT", "0"})
	}
	return all
}

// readers are how to read values whole, by type.
var readCommands = map[string][]string{"string": {"GET"}, "list": {"LRANGE", "0", "-1"}, "set": {"SMEMBERS"}, "hash": {"HGETALL"},
	"zset": {"ZRANGE", "0", "-1", "WITHSCORES"}, "stream": {"XRANGE", "-", "+"}}

// contents shows a key that is not the same, about which a command asked.
func (m *Comparer) diffContents(db string, query []string) string {
	key := query[len(query)-1]
	if query[0] == "XINFO" {
		key = query[2]
	}
	defer m.redis.pipeline([][]string{{"SELECT", "0"}})
	defer m.troupe.pipeline([][]string{{"SELECT", "0"}})
	commands := [][]string{{"SELECT", db}, {"TYPE", key}}
	read := readCommands[string(m.redis.pipeline(commands)[1].Text)]
	if read == nil {
		return ""
	}
	commands[1] = append([]string{read[0], key}, read[1:]...)
	return "\n" + FormatCommand(commands[1]) + "\n" + formatDiff(m.redis.pipeline(commands)[1], m.troupe.pipeline(commands)[1])
}
