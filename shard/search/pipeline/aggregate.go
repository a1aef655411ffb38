package pipeline

import (
	"math"
	"slices"
	"time"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

// Aggregate is the call.Call for FT.AGGREGATE.
type Aggregate struct {
	// Cursor is nil without WITHCURSOR. Coordinate ignores it, so a caller that supports cursors uses Compute.
	Cursor *CursorOptions

	options       call.Options
	addsScores    bool
	scoreSlot     int
	distanceSlots []int // for each of the query's Yields
	plan          *Plan

	// Each node runs the stages onNodes, and sends their rows in the order sent. The coordinator merges the rows in
	// that order, and runs the remaining stages.
	onNodes, onCoordinator []stage
	sent                   order
	sentWidth              int
}

// CursorOptions holds the options of WITHCURSOR. Each is 0 if it was not given.
type CursorOptions struct {
	Count         int
	MaxIdleMillis int
}

// ParseAggregate is a call.Parser, whose Call is an *Aggregate.
func ParseAggregate(def *schema.Index, args [][]byte, env call.Env) (_ call.Call, err error) {
	a, b := &Aggregate{options: call.NewOptions(def, env)}, NewBuilder(def)
	b.maxResults = a.options.Settings.MaxAggregateResults
	for s := (&option.Scanner{Args: args, Pos: 3}); s.Len() > 0; {
		if err := a.parseOption(b, s); err != nil {
			return nil, err
		}
	}
	b.Format, err = a.options.Format(env.RESP3)
	if err != nil {
		return nil, err
	}
	a.options.Request.Query, err = query.Parse(def, string(args[2]), a.options.Options)
	if err != nil {
		return nil, err
	}
	a.defineInputs(b)
	a.plan, err = b.Plan()
	if err != nil {
		return nil, err
	}
	a.distribute(limitEarly(a.plan.stages))
	request := &a.options.Request
	request.OnlyIDs = request.Limit == index.All && !a.addsScores && len(a.distanceSlots) == 0
	return a, nil
}

func (a *Aggregate) parseOption(b *Builder, s *option.Scanner) error {
	keyword := s.Keyword()
	switch keyword {
	case "ADDSCORES":
		a.addsScores = true
		return nil
	case "WITHCURSOR":
		a.Cursor = &CursorOptions{}
		return a.Cursor.parse(s)
	case "RETURN", "HIGHLIGHT", "SUMMARIZE":
		return option.Errorf("%s is not supported on FT.AGGREGATE", keyword)
	case "NOCONTENT", "WITHSCORES", "WITHSORTKEYS", "WITHPAYLOADS":
		return option.Unsupported(keyword + " in FT.AGGREGATE")
	}
	known, err := b.Parse(keyword, s)
	if !known {
		known, err = a.options.Parse(keyword, s)
	}
	if !known {
		return call.UnknownArgument(s)
	}
	return err
}

func (c *CursorOptions) parse(s *option.Scanner) (err error) {
	for err == nil && (option.Is(s.Peek(), "COUNT") || option.Is(s.Peek(), "MAXIDLE")) {
		keyword, value := s.Keyword(), &c.MaxIdleMillis
		if keyword == "COUNT" {
			value = &c.Count
		}
		*value, err = s.Int(1, math.MaxUint32)
		err = option.Bad(keyword, err)
	}
	return err
}

// defineInputs defines the distances and the score. It inserts the stages for what a node cannot know about them.
func (a *Aggregate) defineInputs(b *Builder) {
	request, first := &a.options.Request, []stage(nil)
	for _, clause := range request.Query.Yields {
		slot := b.Input(clause.Alias)
		a.distanceSlots = append(a.distanceSlots, slot)
		if clause == request.Query.KNN {
			first = append(first, &arrangement{
				order: order{{slot: slot}}, count: min(clause.K, maxRows), hasCount: true, limitsTotal: true,
			})
		}
	}
	if a.addsScores {
		a.scoreSlot = b.Input("__score")
	} else {
		request.Scorer = index.Unscored
	}
	if request.Scorer == index.BM25StdNorm {
		first = append(first, normalization{a.scoreSlot})
	}
	b.stages = append(first, b.stages...)
}

// limitEarly moves a LIMIT without SORTBY before the APPLY clauses that precede it, so that they see only its rows.
func limitEarly(stages []stage) []stage {
	for i := len(stages) - 1; i > 0; i-- {
		if a, ok := stages[i].(*arrangement); ok && len(a.order) == 0 && is[*apply](stages[i-1]) {
			stages[i-1], stages[i] = stages[i], stages[i-1]
		}
	}
	return stages
}

// distribute gives the nodes the leading stages that see one row at a time. If an arrangement follows, a node sends
// only the rows that could be in its range. If a grouping follows that can be split, it sends one row for each group.
func (a *Aggregate) distribute(stages []stage) {
	for len(stages) > 0 && (is[*apply](stages[0]) || is[*filter](stages[0])) {
		a.onNodes, stages = append(a.onNodes, stages[0]), stages[1:]
	}
	a.onCoordinator, a.sent, a.sentWidth = stages, order{{slot: keySlot}}, a.plan.input.width
	a.options.Request.Order, a.options.Request.Limit = index.Order{By: index.ByKey}, index.All
	if len(stages) == 0 {
		return
	}
	switch next := stages[0].(type) {
	case *arrangement:
		if len(a.onNodes) == 0 {
			a.arrangeInIndex(next)
		}
		a.onNodes = append(a.onNodes, &arrangement{order: next.order, count: next.end()})
		a.sent = slices.Concat(next.order, a.sent)
	case *grouping:
		if a.plan.Format != call.FirstMatch { // A group shows the matches of its first row, so the order matters.
			return
		}
		if next.hasOnly(ignoresOrder) {
			a.options.Request.Order.By, a.sent = index.Unordered, nil
		}
		if next.hasOnly(isCombiner) {
			first, second := next.split()
			a.onNodes, a.onCoordinator[0] = append(a.onNodes, first), second
			a.sentWidth = next.width()
		}
	}
}

// arrangeInIndex lets the index choose the hits for an arrangement if it can, so that no others are loaded.
func (a *Aggregate) arrangeInIndex(first *arrangement) {
	switch request := &a.options.Request; len(first.order) {
	case 0:
		request.Limit = first.end()
	case 1:
		if f := a.plan.columnAt(first.order[0].slot); f != nil {
			request.Order = index.Order{By: index.ByColumn, Position: f.Number, Descending: first.order[0].descending}
			request.Limit = first.end()
		}
	}
}

// Requests implements call.Call.
func (a *Aggregate) Requests() []*index.Request { return []*index.Request{&a.options.Request} }

// Timeout implements call.Call.
func (a *Aggregate) Timeout() time.Duration { return a.options.Timeout }

// Coordinate implements call.Call.
func (a *Aggregate) Coordinate(parts call.Parts, budget *work.Budget, out *reply.Writer) error {
	result, err := a.Compute(parts, budget)
	if err != nil {
		return err
	}
	return result.Write(out, budget)
}

// Compute is like Coordinate, but returns the result instead of writing it.
func (a *Aggregate) Compute(parts call.Parts, budget *work.Budget) (*Result, error) {
	r := newRun(budget)
	return a.plan.output.collect(r, r.chain(a.merge(r, parts), a.onCoordinator), a.plan.Format)
}

// normalization divides the scores in a slot by the highest of them.
type normalization struct{ slot int }

func (normalization) bind(*Builder) error { return nil }

func (n normalization) open(r *run, in stream) stream {
	return r.deferred(func() ([]Row, error) {
		rows, err := r.all(in)
		if err != nil {
			return nil, err
		}
		highest := math.SmallestNonzeroFloat64
		for _, row := range rows {
			score, _ := row[n.slot].Float()
			highest = max(highest, score)
		}
		for _, row := range rows {
			score, _ := row[n.slot].Float()
			row[n.slot] = expr.Number(score / highest)
		}
		return rows, nil
	})
}
