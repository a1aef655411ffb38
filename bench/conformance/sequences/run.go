package sequences

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/client"
)

// A Match is a redis-server and a Troupe of one or more nodes that sequences are run on.
type Match struct {
	redis, troupe *side
	sorts         bool // the sequence has a SORT
}

// side is one of the two, with a connection to each node.
type side struct {
	name  string
	nodes []*client.Conn
	err   error // of a connection; nothing is sent any more
}

// A Difference is where two servers first were not the same.
type Difference struct {
	Call int // of the sequence; one more than it has: its keys at the end
	What string
}

// errBroken is a connection that ended, or a reply that did not come.
var errBroken = errors.New("no reply")

// NewMatch connects to the servers. resp is the protocol to speak.
func NewMatch(redis string, troupe []string, resp int) (*Match, error) {
	m := &Match{redis: &side{name: "redis-server"}, troupe: &side{name: "troupe"}}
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
	m.redis.asker(0)("CONFIG", "SET", "hz", "500")
	return m, m.err()
}

func (s *side) dial(addr string, resp int) error {
	c, err := client.Dial(addr, replyLimit)
	if err != nil {
		return err
	}
	s.nodes = append(s.nodes, c)
	if resp == 3 {
		_, err = c.Do(replyLimit, "HELLO", "3")
	}
	return err
}

// Close closes the connections.
func (m *Match) Close() {
	for _, s := range []*side{m.redis, m.troupe} {
		for _, c := range s.nodes {
			_ = c.Close()
		}
	}
}

// read reads a reply; one that does not come is an error reply, and the last.
func (s *side) read(node int) client.Value {
	if s.err == nil {
		v, err := s.nodes[node].Read(replyLimit)
		if err == nil {
			return v
		}
		s.err = fmt.Errorf("%s: %w: %w", s.name, errBroken, err)
	}
	return client.Value{Kind: client.Error, Text: []byte(s.err.Error())}
}

func (s *side) asker(node int) asker {
	return func(words ...string) client.Value {
		s.send(node, client.Command(raw(words)...))
		return s.read(node)
	}
}

func (s *side) send(node int, commands []byte) {
	if s.err == nil {
		s.err = s.nodes[node].SendRaw(commands)
	}
}

func raw(words []string) [][]byte {
	out := make([][]byte, len(words))
	for i, w := range words {
		out[i] = []byte(w)
	}
	return out
}

// pipelined is how many calls are sent at once.
const pipelined = 32

// Run runs a sequence on empty servers. There is no difference if it is nil.
func (m *Match) Run(seq Sequence) (*Difference, error) {
	if err := m.prepare(seq.Setup); err != nil {
		return nil, err
	}
	m.sorts = slices.ContainsFunc(seq.Calls, sorts)
	for from := 0; from < len(seq.Calls); {
		end := from + 1
		if first := &seq.Calls[from]; first.Inner != nil || !alone(first.Words) {
			for end < len(seq.Calls) && end < from+pipelined && seq.Calls[end].Node == first.Node && !alone(seq.Calls[end].Words) {
				end++
			}
			if d := m.together(seq.Calls[from:end]); d != nil {
				d.Call += from
				return d, m.err()
			}
		} else if what := auditOf(first.Words)(m.redis.asker(first.Node), m.troupe.asker(first.Node), first.Words); what != "" {
			return &Difference{from, what}, m.err()
		}
		from = end
	}
	if what := m.compareKeys(); what != "" {
		return &Difference{len(seq.Calls), what}, m.err()
	}
	return nil, m.err()
}

func sorts(c Call) bool {
	return slices.ContainsFunc(c.Inner, sorts) || len(c.Words) > 0 && strings.HasPrefix(strings.ToLower(c.Words[0]), "sort")
}

// err is why the match cannot go on.
func (m *Match) err() error { return errors.Join(m.redis.err, m.troupe.err) }

// prepare gives both servers the settings, which are Redis's but for those of setup, and no keys.
func (m *Match) prepare(setup [][2]string) error {
	for _, pair := range slices.Concat(defaults, setup) {
		for _, s := range []*side{m.redis, m.troupe} {
			if is := s.asker(0)("CONFIG", "GET", pair[0]); len(is.Elems) == 2 && string(is.Elems[1].Text) == pair[1] {
				continue
			}
			if v := s.asker(0)("CONFIG", "SET", pair[0], pair[1]); v.Kind != client.Simple {
				return fmt.Errorf("%s: CONFIG SET %s %s: %s", s.name, pair[0], pair[1], v.Format())
			}
		}
	}
	m.redis.asker(0)("FLUSHALL")
	m.troupe.asker(0)("FLUSHALL")
	return m.err()
}

// together sends several calls in one pipeline and compares their replies.
func (m *Match) together(calls []Call) *Difference {
	var all []byte
	for i := range calls {
		for _, line := range calls[i].lines() {
			all = append(all, client.Command(raw(line)...)...)
		}
	}
	node := calls[0].Node
	m.redis.send(node, all)
	m.troupe.send(node, all)
	var first *Difference
	for i := range calls {
		if what := m.compare(&calls[i]); what != "" && first == nil {
			first = &Difference{i, what}
		}
	}
	return first
}

// same also knows that SORT makes Redis's sorted sets large ones, whatever their size, which is no promise.
func (m *Match) same(words []string, want, got client.Value) bool {
	converted := m.sorts && nameOf(words) == "object encoding" && string(want.Text) == "skiplist" && string(got.Text) == "listpack"
	return converted || same(words, want, got)
}

// compare reads the replies to a call and tells how they differ.
func (m *Match) compare(c *Call) string {
	if c.Inner == nil {
		want, got := m.redis.read(c.Node), m.troupe.read(c.Node)
		if m.same(c.Words, want, got) {
			return ""
		}
		return both(want, got)
	}
	what := ""
	var queued []*Call
	for i := range len(c.Inner) + 1 {
		want, got := m.redis.read(c.Node), m.troupe.read(c.Node)
		if !equal(want, got) && what == "" {
			what = both(want, got)
		}
		if i > 0 && want.Kind != client.Error {
			queued = append(queued, &c.Inner[i-1])
		}
	}
	want, got := m.redis.read(c.Node), m.troupe.read(c.Node)
	switch {
	case what != "":
	case len(want.Elems) != len(got.Elems) || len(want.Elems) != len(queued):
		if !equal(want, got) {
			return both(want, got)
		}
	default:
		for i, q := range queued {
			if !m.same(q.Words, want.Elems[i], got.Elems[i]) {
				return "in EXEC, " + Line(q.Words) + "\n" + both(want.Elems[i], got.Elems[i])
			}
		}
	}
	return what
}

// databases are those that sequences put keys into.
var databases = []string{"0", "1"}

// compareKeys compares all keys with their encodings and times, and what groups of consumers have.
func (m *Match) compareKeys() string {
	for _, db := range databases {
		list := [][]string{{"SELECT", db}, {"KEYS", "*"}}
		want, got := sorted(m.redis.all(list)[1], 1), sorted(m.troupe.all(list)[1], 1)
		if !equal(want, got) {
			return "database " + db + ", KEYS *\n" + both(want, got)
		}
		var about [][]string
		for _, k := range want.Elems {
			about = append(about, aboutKey(string(k.Text))...)
		}
		about = append(about, []string{"SELECT", "0"})
		wants, gots := m.redis.all(about), m.troupe.all(about)
		for i, line := range about {
			if !m.same(line, wants[i], gots[i]) {
				return "database " + db + ", " + Line(line) + "\n" + both(wants[i], gots[i]) + m.contents(db, line)
			}
		}
	}
	return ""
}

// all sends commands at once and reads their replies.
func (s *side) all(lines [][]string) []client.Value {
	var sent []byte
	for _, line := range lines {
		sent = append(sent, client.Command(raw(line)...)...)
	}
	s.send(0, sent)
	out := make([]client.Value, len(lines))
	for i := range lines {
		out[i] = s.read(0)
	}
	return out
}

// aboutKey are the commands that say all about a key.
func aboutKey(key string) [][]string {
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
var readers = map[string][]string{"string": {"GET"}, "list": {"LRANGE", "0", "-1"}, "set": {"SMEMBERS"}, "hash": {"HGETALL"},
	"zset": {"ZRANGE", "0", "-1", "WITHSCORES"}, "stream": {"XRANGE", "-", "+"}}

// contents shows a key that is not the same, about which a command asked.
func (m *Match) contents(db string, about []string) string {
	key := about[len(about)-1]
	if about[0] == "XINFO" {
		key = about[2]
	}
	defer m.redis.all([][]string{{"SELECT", "0"}})
	defer m.troupe.all([][]string{{"SELECT", "0"}})
	look := [][]string{{"SELECT", db}, {"TYPE", key}}
	read := readers[string(m.redis.all(look)[1].Text)]
	if read == nil {
		return ""
	}
	look[1] = append([]string{read[0], key}, read[1:]...)
	return "\n" + Line(look[1]) + "\n" + both(m.redis.all(look)[1], m.troupe.all(look)[1])
}
