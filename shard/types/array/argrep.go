package array

import (
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var argrepSpec = command.Spec{
	Name:       "argrep",
	Number:     695,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Returns the indexes of the elements of an array that match text or patterns",
	Complexity: "O(P*N), where P is the number of predicates and N is the size of the elements in the range",
	Arity:      -6,
	Flags:      command.ReadOnly,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "start", Type: command.ArgString},
		{Name: "end", Type: command.ArgString},
		{Name: "predicate", Type: command.ArgOneOf, Multiple: true, Args: []command.Arg{
			{Name: "exact", Type: command.ArgBlock, Args: []command.Arg{
				{Name: "exact", Type: command.ArgPureToken, Token: "EXACT"},
				{Name: "string", Type: command.ArgString},
			}},
			{Name: "match", Type: command.ArgBlock, Args: []command.Arg{
				{Name: "match", Type: command.ArgPureToken, Token: "MATCH"},
				{Name: "string", Type: command.ArgString},
			}},
			{Name: "glob", Type: command.ArgBlock, Args: []command.Arg{
				{Name: "glob", Type: command.ArgPureToken, Token: "GLOB"},
				{Name: "pattern", Type: command.ArgString},
			}},
			{Name: "re", Type: command.ArgBlock, Args: []command.Arg{
				{Name: "re", Type: command.ArgPureToken, Token: "RE"},
				{Name: "pattern", Type: command.ArgString},
			}},
		}},
		{Name: "options", Type: command.ArgOneOf, Optional: true, Multiple: true, Args: []command.Arg{
			{Name: "and", Type: command.ArgPureToken, Token: "AND"},
			{Name: "or", Type: command.ArgPureToken, Token: "OR"},
			{Name: "limit", Type: command.ArgInteger, Token: "LIMIT"},
			{Name: "withvalues", Type: command.ArgPureToken, Token: "WITHVALUES"},
			{Name: "nocase", Type: command.ArgPureToken, Token: "NOCASE"},
		}},
	},
}

// grepQuery holds the parsed arguments of ARGREP.
type grepQuery struct {
	filter
	limit      int
	withValues bool
}

// entry is an element that has matched.
type entry struct {
	index uint64
	val   []byte
}

func argrep(c *engine.Ctx) {
	q := grepQuery{limit: math.MaxInt}
	first, ok := boundArg(c, 2)
	if !ok {
		return
	}
	last, ok := boundArg(c, 3)
	if !ok || !q.parse(c) {
		return
	}
	a, ok := find(c)
	if !ok {
		return
	}
	found, ok := q.search(c, a, span{a.resolve(first), a.resolve(last)})
	if !ok {
		return
	}
	c.Out.Array(len(found))
	for _, e := range found {
		if q.withValues {
			writeEntry(c.Out, e.index, e.val)
		} else {
			writeIndex(c.Out, e.index)
		}
	}
}

// lastElement is the bound that "+" stands for. It is not a valid index.
const lastElement = maxIndex + 1

// boundArg parses argument i as an index, "-" or "+". On failure it writes the error.
func boundArg(c *engine.Ctx, i int) (bound uint64, ok bool) {
	switch string(c.Args[i]) {
	case "-":
		return 0, true
	case "+":
		return lastElement, true
	}
	return indexArg(c, i)
}

// resolve returns the index for a result of boundArg.
func (a *Array) resolve(bound uint64) uint64 {
	if bound == lastElement {
		bound, _ = a.elements.Last()
	}
	return bound
}

// parse parses the predicates and the options, which may be mixed. On failure it writes the error.
func (q *grepQuery) parse(c *engine.Ctx) (ok bool) {
	for i := 4; i < len(c.Args); i++ {
		hasValue := i+1 < len(c.Args)
		switch kind := slices.IndexFunc(predicateNames[:], func(name string) bool { return c.ArgIs(i, name) }); {
		case kind >= 0 && hasValue:
			i++
			if err := q.add(predicateKind(kind), c.Args[i]); err != "" {
				c.Out.Error(err)
				return false
			}
		case c.ArgIs(i, "LIMIT") && hasValue:
			i++
			if q.limit, ok = limitArg(c, i); !ok {
				return false
			}
		case c.ArgIs(i, "AND"), c.ArgIs(i, "OR"):
			q.all = c.ArgIs(i, "AND")
		case c.ArgIs(i, "NOCASE"):
			q.nocase = true
		case c.ArgIs(i, "WITHVALUES"):
			q.withValues = true
		default:
			c.Out.Error(reply.ErrSyntax)
			return false
		}
	}
	err := q.compile()
	if err != "" {
		c.Out.Error(err)
	}
	return err == ""
}

// bytesPerElementCost converts bytes to the unit of ExceedsBudget. Matching this many bytes against one predicate takes
// about as long as reading an element.
const bytesPerElementCost = 32

// search returns the elements of a span that match. ok is false if the command has failed or has been abandoned.
func (q *grepQuery) search(c *engine.Ctx, a *Array, s span) (found []entry, ok bool) {
	cost, globBytes, abandoned := 0, int64(0), false
	a.elements.Each(s.first, s.last, func(index uint64, val []byte) bool {
		cost += len(q.predicates) * (1 + len(val)/bytesPerElementCost)
		if abandoned = c.ExceedsBudget(cost + q.regexSteps()/stepsPerElementCost); abandoned {
			return false
		}
		globBytes += int64(q.globs-freeGlobs) * int64(len(val))
		if globBytes > maxGlobBytes {
			return false
		}
		if q.matches(val) {
			found = append(found, entry{index, val})
		}
		return len(found) < q.limit && !q.exhausted()
	})
	if globBytes > maxGlobBytes {
		c.Out.Error(errTooManyGlobs)
		return nil, false
	}
	if q.exhausted() {
		c.Out.Error(errTooComplex)
	}
	return found, !abandoned && !q.exhausted()
}

// stepsPerElementCost converts the steps of regular expressions to the unit of ExceedsBudget.
const stepsPerElementCost = 8
