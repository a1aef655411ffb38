package pipeline

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/schema"
)

// These limits apply to all clauses of a pipeline together. Each GROUPBY can nest lists more deeply.
const (
	maxArguments     = 8192
	maxArgumentBytes = 256 << 10
	maxGroupings     = 16
)

const errTooLong reply.Error = "ERR the steps of an aggregation may have at most 8192 arguments, 256 KiB and " +
	"16 GROUPBY clauses" + reply.Undone

// Builder parses the clauses of a pipeline. It resolves names only in Plan, so Input may be called until then.
type Builder struct {
	source
	def        *schema.Index
	maxResults int
	stages     []stage
	current    *scope         // of the stage that is being bound
	hidden     map[string]int // the slots of the hidden inputs

	// latest is the arrangement since the last GROUPBY, if any. As in RediSearch, SORTBY and LIMIT both change it, even
	// if other clauses are between them.
	latest                      *arrangement
	arguments, bytes, groupings int
}

// NewBuilder returns a Builder without any clauses.
func NewBuilder(def *schema.Index) *Builder {
	input := newScope()
	input.reserve() // This is keySlot.
	return &Builder{
		def: def, source: source{input: input}, current: input, hidden: map[string]int{}, maxResults: maxRows,
	}
}

// Input defines a property whose value the caller stores in each row, and returns its slot.
func (b *Builder) Input(name string) int { return b.input.define(name) }

// HiddenInput is like Input, but the property is in the reply only if a LOAD names it.
func (b *Builder) HiddenInput(name string) int {
	b.hidden[name] = b.input.reserve()
	return b.hidden[name]
}

// Parse reads the clause whose keyword s has just returned. For another keyword, it reads nothing and returns false.
func (b *Builder) Parse(keyword string, s *option.Scanner) (known bool, err error) {
	start := s.Pos - 1
	switch keyword {
	case "LOAD":
		err = b.parseLoad(s)
	case "APPLY":
		err = b.parseApply(s)
	case "FILTER":
		err = b.parseFilter(s)
	case "GROUPBY":
		err = b.parseGrouping(s)
	case "SORTBY":
		err = b.arrangement().parseSort(s)
	case "LIMIT":
		err = b.arrangement().parseLimit(s, b.maxResults)
	default:
		return false, nil
	}
	for _, arg := range s.Args[start:s.Pos] {
		b.arguments, b.bytes = b.arguments+1, b.bytes+len(arg)
	}
	if b.arguments > maxArguments || b.bytes > maxArgumentBytes || b.groupings > maxGroupings {
		return true, errTooLong
	}
	return true, err
}

func (b *Builder) arrangement() *arrangement {
	if b.latest == nil {
		b.latest = &arrangement{}
		b.stages = append(b.stages, b.latest)
	}
	return b.latest
}

// DefaultLimit limits the rows of the result, unless a clause after the last GROUPBY does.
func (b *Builder) DefaultLimit(count int) {
	if a := b.arrangement(); !a.hasCount {
		a.count, a.hasCount = count, true
	}
}

// Plan compiles the clauses. The Builder must not be used afterwards.
func (b *Builder) Plan() (*Plan, error) {
	if b.maxResults < maxRows {
		b.stages = append(b.stages, &arrangement{count: b.maxResults, hasCount: true})
	}
	for _, s := range b.stages {
		if err := s.bind(b); err != nil {
			return nil, err
		}
	}
	if b.groupings > 0 {
		b.input.hasOthers = false // They cannot reach the reply.
	}
	return &Plan{source: b.source, stages: slices.DeleteFunc(b.stages, is[*load]), output: b.current}, nil
}

func is[T stage](s stage) bool {
	_, ok := s.(T)
	return ok
}

// resolve returns the slot of a property. Before the first GROUPBY, a sortable field needs no LOAD, and neither does
// any other field of the schema if mayLoad is set.
func (b *Builder) resolve(name string, mayLoad bool) (slot int, ok bool) {
	if slot, ok := b.current.slots[name]; ok || b.current != b.input {
		return slot, ok
	}
	if slot, ok := b.hidden[name]; ok {
		return slot, true
	}
	switch f := b.def.Field(name); {
	case f == nil:
		return 0, false
	case b.input.hasOthers, mayLoad && !f.Sortable, f.Sortable && b.Format != call.FirstMatch:
		return b.loadField(name, name), true
	case f.Sortable:
		return b.addColumn(f, name), true
	}
	return 0, false
}

// compile parses an expression, and binds it to the current scope.
func (b *Builder) compile(text []byte) (*expr.Expr, error) {
	e, err := expr.Parse(string(text))
	if err != nil {
		return nil, err
	}
	return e, e.Bind(func(name string) (int, error) {
		if name == expr.TermsProperty {
			return b.current.reserveTerms(), nil
		}
		slot, ok := b.resolve(name, false)
		if !ok {
			return 0, option.Errorf("Property `%s` not loaded nor in pipeline", name)
		}
		return slot, nil
	})
}

// propertyName returns the name in an argument, which may begin with "@".
func propertyName(arg []byte) string { return strings.TrimPrefix(string(arg), "@") }
