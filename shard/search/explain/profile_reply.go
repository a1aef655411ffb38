package explain

import (
	"slices"
	"strconv"
	"time"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/query"
)

// These limits keep the profile of a node within one message. Further clauses and terms are only counted.
const (
	maxIterators = 1024
	maxTermBytes = 256
)

// object is a map in a reply. A value is a string, an int, a time.Duration, an object, or a []any of those.
type object []member

type member struct {
	name  string
	value any
}

func (m member) isTime() bool {
	_, ok := m.value.(time.Duration)
	return ok
}

func (c *profiledCall) write(out *reply.Writer, value any) {
	switch v := value.(type) {
	case string:
		out.Simple(v[:min(len(v), maxTermBytes)])
	case int:
		out.Int(int64(v))
	case time.Duration:
		out.Double(float64(v) / float64(time.Millisecond))
	case []any:
		out.Array(len(v))
		for _, element := range v {
			c.write(out, element)
		}
	case object:
		if !c.showsTimes {
			v = slices.DeleteFunc(v, member.isTime)
		}
		out.Map(len(v))
		for _, m := range v {
			out.Simple(m.name)
			c.write(out, m.value)
		}
	}
}

// writeHeader writes what precedes the reply of the profiled call. That of FT.HYBRID encloses the profile instead.
func (c *profiledCall) writeHeader(out *reply.Writer) {
	switch {
	case c.isHybrid:
	case out.Resp3():
		out.Map(2)
		out.Simple("Results")
	default:
		out.Array(2)
	}
}

func (c *profiledCall) writeProfile(out *reply.Writer, reports [][]byte, own *section) {
	if out.Resp3() {
		out.Simple("Profile")
	}
	out.Map(2)
	out.Simple("Shards")
	out.Array(len(reports))
	for _, report := range reports {
		out.Raw(report)
	}
	out.Simple("Coordinator")
	c.write(out, c.describe(own))
}

func (s *profiledServer) report(withName bool) []byte {
	for i := range s.sections {
		search := &s.sections[i]
		search.total = search.started - s.began
		for _, stage := range search.Stages {
			search.total += stage.Time
		}
	}
	report := s.describe(&s.sections[0])
	if s.isHybrid {
		report = object{{"SEARCH", report}, {"VSIM", s.describe(&s.sections[1])}}
	}
	if withName {
		report = append(object{{"Shard ID", s.env.Host.Name()}}, report...)
	}
	out := reply.Writer{Proto: reply.RESP2}
	if s.env.RESP3 {
		out.Proto = reply.RESP3
	}
	s.write(&out, report)
	return out.Buf
}

func (c *profiledCall) describe(s *section) object {
	o := object{
		{"Total profile time", s.total}, {"Parsing time", c.parsed - c.began},
		{"Pipeline creation time", s.started - c.parsed}, {"Warning", []any{"None"}},
	}
	if s.root != nil {
		tree := iteratorTree{c, maxIterators}
		o = append(o, member{"Iterators profile", tree.clause(s.root)})
	}
	var stages []any
	for _, stage := range s.Stages {
		stages = append(stages,
			object{{"Type", stage.Name}, {"Time", stage.Time}, {"Results processed", stage.Results}})
	}
	return append(o, member{"Result processors profile", stages})
}

// iteratorTree describes the clauses of a search, which Redis calls iterators.
type iteratorTree struct {
	*profiledCall
	room int // for further iterators
}

var iteratorTypes = map[query.Kind]string{
	query.Nothing: "EMPTY", query.Everything: "WILDCARD", query.Intersection: "INTERSECT", query.Phrase: "INTERSECT",
	query.Union: "UNION", query.Not: "NOT", query.Optional: "OPTIONAL", query.Numbers: "NUMERIC", query.Circle: "GEO",
	query.VectorRange: "METRIC - VECTOR DISTANCE", query.Missing: "MISSING", query.Shape: "GEO-SHAPE",
}

var patternNames = map[query.Kind]string{
	query.Prefix: "PREFIX", query.Suffix: "SUFFIX", query.Infix: "INFIX", query.Wildcard: "WILDCARD",
	query.Fuzzy: "FUZZY",
}

// measured appends the measurements of a clause to its first members.
func measured(p *index.ClauseProfile, first object, last ...member) object {
	return append(append(first, member{"Time", p.Time}, member{"Number of reading operations", p.Candidates}), last...)
}

func (t *iteratorTree) clause(p *index.ClauseProfile) object {
	if p.Node == nil {
		return measured(p, object{{"Type", "VECTOR"}}, t.onlyChild(p))
	}
	name, hasName := iteratorTypes[p.Node.Kind]
	if !hasName {
		return t.terms(p)
	}
	head := object{{"Type", name}}
	child := func(i int) object { return t.clause(p.Children[i]) }
	switch p.Node.Kind {
	case query.Nothing, query.Everything:
		return measured(p, head)
	case query.Not, query.Optional:
		return measured(p, head, t.onlyChild(p))
	case query.Intersection, query.Phrase:
		return measured(p, head, t.children("intersection", len(p.Children), child))
	case query.Union:
		return measured(p, append(head, member{"Query type", name}), t.children("union", len(p.Children), child))
	}
	return measured(p, append(head, member{"Field", t.def.Fields[p.Node.Field].Name}))
}

// terms describes a clause on words or tags. Its terms are read together, so they have no measurements of their own.
func (t *iteratorTree) terms(p *index.ClauseProfile) object {
	termType, unionType := "TEXT", "UNION"
	pattern, isPattern := patternNames[p.Node.Kind]
	if isPattern {
		unionType = pattern + " - " + p.Node.Text
	} else if p.Node.Kind == query.Tags {
		termType, unionType = "TAG", "TAG"
	}
	name := func(i int) object { return object{{"Type", termType}, {"Term", p.Terms[i].Text}} }
	size := func(i int) member { return member{"Estimated number of matches", p.Terms[i].Entries} }
	head := object{{"Type", "UNION"}, {"Query type", unionType}}
	switch {
	case len(p.Terms) == 0:
		return measured(p, object{{"Type", "EMPTY"}})
	case len(p.Terms) == 1 && !isPattern:
		return measured(p, name(0), size(0))
	case t.isLimited:
		return measured(p, head, omitted("union", len(p.Terms)))
	}
	return measured(p, head, t.children("union", len(p.Terms), func(i int) object { return append(name(i), size(i)) }))
}

func (t *iteratorTree) onlyChild(p *index.ClauseProfile) member {
	if t.room == 0 {
		return omitted("clause", 1)
	}
	t.room--
	return member{"Child iterator", t.clause(p.Children[0])}
}

func (t *iteratorTree) children(parent string, n int, child func(i int) object) member {
	if n > t.room {
		return omitted(parent, n)
	}
	t.room -= n
	list := make([]any, n)
	for i := range list {
		list[i] = child(i)
	}
	return member{"Child iterators", list}
}

func omitted(parent string, children int) member {
	return member{"Child iterators", "The number of iterators in the " + parent + " is " + strconv.Itoa(children)}
}
