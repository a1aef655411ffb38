package vectorset

import (
	"cmp"
	"errors"
	"math"
	"sort"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/hnsw"
	"github.com/troupedb/troupe/shard/data/jsonfilter"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/data/vector"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var vsimSpec = command.Spec{
	Name:       "vsim",
	Number:     720,
	Group:      command.GroupModule,
	Module:     command.VectorSetModule,
	Since:      "8.0.0",
	Summary:    "Returns the elements of a vector set that are most similar to a vector or an element",
	Complexity: "O(log(N)), where N is the number of elements, or O(N) with TRUTH",
	Arity:      -4,
	Flags:      command.ReadOnly | command.Module,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Long:       isLongSearch,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "format", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "ele", Type: command.ArgPureToken, Token: "ELE"},
			{Name: "fp32", Type: command.ArgPureToken, Token: "FP32"},
			{Name: "values", Type: command.ArgPureToken, Token: "VALUES"},
		}},
		{Name: "vector_or_element", Type: command.ArgString},
		{Name: "withscores", Type: command.ArgPureToken, Token: "WITHSCORES", Optional: true},
		{Name: "withattribs", Type: command.ArgPureToken, Token: "WITHATTRIBS", Optional: true},
		{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
		{Name: "max_distance", Type: command.ArgDouble, Token: "EPSILON", Optional: true},
		{Name: "search-exploration-factor", Type: command.ArgInteger, Token: "EF", Optional: true},
		{Name: "expression", Type: command.ArgString, Token: "FILTER", Optional: true},
		{Name: "max-filtering-effort", Type: command.ArgInteger, Token: "FILTER-EF", Optional: true},
		{Name: "truth", Type: command.ArgPureToken, Token: "TRUTH", Optional: true},
		{Name: "nothread", Type: command.ArgPureToken, Token: "NOTHREAD", Optional: true},
	},
}

const (
	defaultCount    = 10
	defaultSearchEF = 100
	// expansionsPerResult is the default of FILTER-EF as a multiple of COUNT.
	expansionsPerResult = 100
	// filterBytesPerWork converts the cost of a filter to the work of a search.
	filterBytesPerWork = 32
)

const (
	errNoElement reply.Error = "ERR element not found in set"
	errSimSyntax reply.Error = "ERR syntax error in VSIM command"
	errCount     reply.Error = "ERR invalid COUNT"
	errEpsilon   reply.Error = "ERR invalid EPSILON"
	errFilterEF  reply.Error = "ERR invalid FILTER-EF"
)

// similarity holds the parsed arguments of VSIM. It does not refer to the memory of the request.
type similarity struct {
	hnsw.Query
	filter                     *jsonfilter.Filter
	filterEF                   int
	epsilon                    float64 // the highest value of 1 minus the score
	withScores, withAttributes bool
}

// longOption is the value of COUNT, EF or FILTER-EF at or above which a search of a large set takes several
// milliseconds.
const longOption = 2000

// isLongSearch looks only for keywords, because mistaking a name for one merely makes the command take a slower path.
func isLongSearch(all [][]byte) bool {
	for args := arguments(all[min(4, len(all)):]); len(args) > 0; args.next() {
		if args.flag("TRUTH") {
			return true
		}
		if args.option("COUNT") || args.option("EF") || args.option("FILTER-EF") {
			if n, _ := num.ParseInt(args[0]); n >= longOption {
				return true
			}
		}
	}
	return false
}

// filterBytes returns the total length of the arguments that follow the keyword FILTER.
func filterBytes(all [][]byte) (n int) {
	for i := 5; i < len(all); i++ {
		if engine.IsKeyword(all[i-1], "FILTER") {
			n += len(all[i])
		}
	}
	return n
}

func vsim(c *engine.Ctx) {
	s, ok := find(c)
	if !ok {
		return
	}
	if s == missing {
		c.Out.Array(0)
		return
	}
	if run := s.suspended.resume(c.Slice); run != nil {
		run.advance(c, s)
		return
	}
	// Every expression is compiled, although only the last one applies.
	if n := filterBytes(c.Args); n > jsonfilter.MaxExpressionBytes {
		c.Out.Error(filterError(jsonfilter.ErrTooComplex))
		return
	} else if c.ExceedsBudget(n) {
		return
	}
	q := similarity{Query: hnsw.Query{Count: defaultCount, EF: defaultSearchEF}, epsilon: 1}
	if err := q.parse(s, c.Args[2:]); err != "" {
		c.Out.Error(err)
		return
	}
	q.start(c, s)
}

func (q *similarity) parse(s *Set, args arguments) reply.Error {
	values, err := s.parseTarget(&args)
	for len(args) > 0 && err == "" {
		err = q.parseOption(&args)
	}
	if err != "" {
		return err
	}
	q.Vector, q.Count = s.space.Encode(values), min(q.Count, s.graph.Len())
	if filter := q.filter; filter != nil {
		q.MaxExpansions = cmp.Or(q.filterEF, max(q.Count*expansionsPerResult, q.EF))
		q.Filter = func(id uint32) (accepted bool, work int) {
			accepted, cost := filter.Match(readOnlyBytes(s.graph.Node(id).Attributes))
			return accepted, 1 + cost/filterBytesPerWork
		}
	}
	return ""
}

// parseTarget consumes the vector or the element to search for, and returns its values in the dimension of the set.
func (s *Set) parseTarget(args *arguments) (values []float32, err reply.Error) {
	space := s.space
	if args.option("ELE") {
		id, ok := s.ids[string(args.next())]
		if !ok {
			return nil, errNoElement
		}
		return space.Decode(nil, s.graph.Node(id).Vector), ""
	}
	switch values, ok := args.vector(); {
	case !ok:
		return nil, errVector
	case len(values) == space.Dim:
		return values, ""
	case s.projection == nil:
		return nil, errDimension(len(values), space.Dim)
	case len(values) != s.inputDim:
		return nil, errInputDimension(len(values), s.inputDim)
	default:
		return s.projection.Apply(values), ""
	}
}

func (q *similarity) parseOption(args *arguments) reply.Error {
	switch {
	case args.flag("NOTHREAD"): // This asks Redis to search on its main thread, and has no effect on the result.
	case args.flag("WITHSCORES"):
		q.withScores = true
	case args.flag("WITHATTRIBS"):
		q.withAttributes = true
	case args.flag("TRUTH"):
		q.Exact = true
	case args.option("COUNT"):
		return args.integer(&q.Count, 1, math.MaxInt, errCount)
	case args.option("EF"):
		return args.integer(&q.EF, 1, maxEF, errEF)
	case args.option("FILTER-EF"):
		return args.integer(&q.filterEF, 1, math.MaxInt, errFilterEF)
	case args.option("EPSILON"):
		var ok bool
		if q.epsilon, ok = num.ParseFloat(args.next()); !ok || q.epsilon <= 0 {
			return errEpsilon
		}
	case args.option("FILTER"):
		var err error
		if q.filter, err = jsonfilter.Compile(args.next()); err != nil {
			return filterError(err)
		}
	default:
		return errSimSyntax
	}
	return ""
}

// withinEpsilon returns the matches that are within epsilon. They must be sorted.
func (q *similarity) withinEpsilon(matches []hnsw.Match) []hnsw.Match {
	return matches[:sort.Search(len(matches), func(i int) bool {
		return matches[i].Distance()/vector.MaxDistance > float32(q.epsilon)
	})]
}

// details returns the number of values that follow each name in the reply.
func (q *similarity) details() (n int) {
	if q.withScores {
		n++
	}
	if q.withAttributes {
		n++
	}
	return n
}

func (q *similarity) writeHeader(w *reply.Writer, matches int) {
	if w.Resp3() && q.details() > 0 {
		w.Map(matches)
	} else {
		w.Array(matches * (1 + q.details()))
	}
}

func (q *similarity) writeMatch(w *reply.Writer, node *hnsw.Node, distance float32) {
	w.BulkString(node.Name)
	if w.Resp3() && q.details() > 1 {
		w.Array(q.details())
	}
	if q.withScores {
		w.Double(score(distance))
	}
	if q.withAttributes {
		writeAttributes(w, node.Attributes)
	}
}

// score returns the similarity for a distance, which is 1 for the same direction and 0 for the opposite one.
func score(distance float32) float64 { return 1 - float64(float64(distance)/vector.MaxDistance) }

// filterError returns the reply for an error of a FILTER expression.
func filterError(err error) reply.Error {
	if errors.Is(err, jsonfilter.ErrTooComplex) {
		return reply.FromError(err) + reply.Undone
	}
	return reply.FromError(err)
}
