// Package calltest runs search commands on an index that is divided into parts in memory.
package calltest

import (
	"hash/crc32"
	"strconv"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

// Harness holds one index.
type Harness struct {
	Def *schema.Index
	// These fields apply to the following calls.
	Resp3  bool
	Now    int64
	Budget *work.Budget
	// These fields describe the last call.
	Rounds, Loads, LargestResponse int

	t     testing.TB
	parts []*part
}

type part struct {
	index     *index.Index
	view      index.View
	documents map[string]document.Document
}

// New returns an empty index. definition has the arguments of FT.CREATE, such as "idx SCHEMA title TEXT".
func New(t testing.TB, parts int, definition string) *Harness {
	t.Helper()
	def, err := schema.Parse(Split(t, definition))
	if err != nil {
		t.Fatal(err)
	}
	h := &Harness{Def: def, t: t}
	for range parts {
		h.parts = append(h.parts,
			&part{index.New(def), index.View{Entries: roaring.New()}, map[string]document.Document{}})
	}
	return h
}

// Split splits a line into arguments, with the quoting rules of redis-cli.
func Split(t testing.TB, line string) (args [][]byte) {
	t.Helper()
	words, ok := argbuf.Split(line)
	if !ok {
		t.Fatalf("unbalanced quotes in %s", line)
	}
	for _, word := range words {
		args = append(args, []byte(word))
	}
	return args
}

// Add indexes a new key in the part that its name determines.
func (h *Harness) Add(key string, doc document.Document) {
	h.t.Helper()
	record, err := index.Analyze(h.Def, key, doc)
	if err != nil {
		h.t.Fatalf("%s: %v", key, err)
	}
	p := h.parts[int(crc32.ChecksumIEEE([]byte(key)))%len(h.parts)]
	id := p.index.Add(record, index.None)
	p.view.Entries.Add(id)
	p.view.Length += p.index.Length(id)
	p.documents[key] = doc
}

// AddHash indexes a new hash.
func (h *Harness) AddHash(key string, fieldsAndValues ...string) {
	h.t.Helper()
	h.Add(key, document.NewHash(fieldsAndValues...))
}

// AddJSON indexes a new JSON value.
func (h *Harness) AddJSON(key, text string) {
	h.t.Helper()
	doc, err := document.ParseJSON(text)
	if err != nil {
		h.t.Fatalf("%s: %v", key, err)
	}
	h.Add(key, doc)
}

// Do runs a whole command, and returns the Format of its reply, or "-" followed by its error.
func (h *Harness) Do(parse call.Parser, command string) string {
	h.t.Helper()
	out, err := h.Run(parse, Split(h.t, command))
	if err != nil {
		return "-" + err.Error()
	}
	return Format(out)
}

// Run runs a whole command and returns its encoded reply.
func (h *Harness) Run(parse call.Parser, args [][]byte) ([]byte, error) {
	c, err := parse(h.Def, args, call.Env{RESP3: h.Resp3, Host: host{}})
	if err != nil {
		return nil, err
	}
	parts, err := h.Start(c)
	if err != nil {
		return nil, err
	}
	out := reply.Writer{Proto: reply.RESP2}
	if h.Resp3 {
		out.Proto = reply.RESP3
	}
	err = c.Coordinate(parts, h.Budget, &out)
	return out.Buf, err
}

// Start gathers the statistics for a call, and creates its servers.
func (h *Harness) Start(c call.Call) (call.Parts, error) {
	h.Rounds, h.Loads, h.LargestResponse = 0, 0, 0
	a := &attempt{h: h, requests: c.Requests(), statistics: make([]index.Statistics, len(c.Requests()))}
	for _, p := range h.parts {
		p.view.Now = h.Now
		for i, request := range a.requests {
			statistics, err := p.index.Statistics(request, p.view, h.Budget)
			if err != nil {
				return nil, err
			}
			a.statistics[i].Add(statistics)
		}
		a.servers = append(a.servers, c.NewServer(reader{a, p}))
	}
	return a, nil
}

// host implements call.Host with a clock that stands still.
type host struct{}

func (host) Elapsed() time.Duration { return 0 }
func (host) Name() string           { return "n1" }

// attempt implements call.Parts.
type attempt struct {
	h          *Harness
	requests   []*index.Request
	statistics []index.Statistics
	servers    []call.Server
}

func (a *attempt) Len() int { return len(a.servers) }

func (*attempt) Elapsed() time.Duration { return 0 }

func (a *attempt) Round(requests [][]byte) (responses [][]byte, err error) {
	a.h.Rounds++
	responses = make([][]byte, len(a.servers))
	for i, server := range a.servers {
		if requests[i] == nil {
			if a.h.Rounds == 1 {
				a.h.t.Errorf("the first round skips part %d", i)
			}
			continue
		}
		responses[i], err = server.Serve(requests[i], a.h.Budget)
		if err != nil {
			return nil, err
		}
		a.h.LargestResponse = max(a.h.LargestResponse, len(responses[i]))
	}
	return responses, nil
}

// reader implements call.Reader.
type reader struct {
	*attempt
	*part
}

func (r reader) View() index.View                         { return r.view }
func (r reader) Now() int64                               { return r.view.Now }
func (r reader) Inspect(f func(*index.Index) error) error { return f(r.index) }

func (r reader) Match(i int) (index.Result, error) {
	return r.index.Match(r.requests[i], r.view, r.statistics[i], r.h.Budget)
}

func (r reader) Load(hit index.Hit, f func(document.Document) error) error {
	r.h.Loads++
	return f(r.documents[hit.Key])
}

// Format returns a reply as text without quotes, such as "[1 key [field value]]". A map has braces, and a null is nil.
func Format(encoded []byte) string {
	text, rest := appendFormatted(nil, encoded)
	return string(text) + string(rest)
}

func appendFormatted(dst, encoded []byte) (text, rest []byte) {
	v, rest := reply.Parse(encoded)
	brackets := "[]"
	switch {
	case v.Null():
		return append(dst, "nil"...), rest
	case v.Kind == ':':
		return strconv.AppendInt(dst, v.Int, 10), rest
	case v.Kind == '%':
		brackets = "{}"
	case v.Kind != '*' && v.Kind != '~':
		return append(dst, v.Bulk...), rest
	}
	dst = append(dst, brackets[0])
	for i := range v.Len {
		if i > 0 {
			dst = append(dst, ' ')
		}
		dst, rest = appendFormatted(dst, rest)
	}
	return append(dst, brackets[1]), rest
}
