package pipeline

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/work"
)

// These numbers are those of RediSearch.
const (
	defaultSortedRows = 10
	maxSortKeys       = 8
	maxRows           = call.MaxResults
)

type sortKey struct {
	slot       int
	descending bool
}

// compare puts missing values last in both directions.
func (k sortKey) compare(x, y expr.Value) int {
	if k.descending || min(x.Kind(), y.Kind()) == expr.KindMissing {
		x, y = y, x
	}
	return expr.Compare(x, y)
}

// An order compares rows by several keys.
type order []sortKey

func (o order) compare(a, b Row) (result, cost int) {
	for _, key := range o {
		x, y := a[key.slot], b[key.slot]
		result, cost = key.compare(x, y), cost+expr.Cost(min(x.Size(), y.Size()))
		if result != 0 {
			break
		}
	}
	return result, cost
}

// An arrangement sorts rows, and keeps a range of them. It reads all of its input, so that the total is exact.
type arrangement struct {
	names         [][]byte // of the keys in order
	order         order
	offset, count int
	hasCount      bool
	limitsTotal   bool // The other rows do not count as matches.
}

func (a *arrangement) parseLimit(s *option.Scanner, maxResults int) error {
	if s.Len() < 2 {
		return reply.Error("LIMIT requires two arguments")
	}
	offset, offsetErr := s.Count()
	count, countErr := s.Count()
	switch {
	case offsetErr != nil || countErr != nil:
		return reply.Error("LIMIT needs two numeric arguments")
	case count == 0 && offset != 0:
		return reply.Error("The `offset` of the LIMIT must be 0 when `num` is 0")
	case count > maxResults:
		return option.Errorf("LIMIT exceeds maximum of %d", maxResults)
	case offset > maxRows:
		return option.Errorf("OFFSET exceeds maximum of %d", maxRows)
	}
	a.offset, a.count, a.hasCount = offset, count, true
	return nil
}

func (a *arrangement) parseSort(s *option.Scanner) error {
	if len(a.order) > 0 {
		return reply.Error("Multiple SORTBY steps are not allowed. Sort multiple fields in a single step")
	}
	args, err := s.List()
	if err != nil {
		return option.Bad("SORTBY", err)
	}
	for _, arg := range args {
		if err := a.parseSortArgument(arg); err != nil {
			return err
		}
	}
	hasMax := s.Accept("MAX")
	if hasMax {
		a.count, err = s.Int(0, math.MaxUint32)
		a.hasCount = a.count > 0
	}
	return option.Bad("MAX", err)
}

func (a *arrangement) parseSortArgument(arg []byte) error {
	switch name, isProperty := bytes.CutPrefix(arg, []byte("@")); {
	case isProperty && len(a.order) == maxSortKeys:
		return option.Errorf("Cannot sort by more than %d fields", maxSortKeys)
	case isProperty:
		a.names, a.order = append(a.names, name), append(a.order, sortKey{})
	case !option.Is(arg, "ASC") && !option.Is(arg, "DESC"):
		return option.Errorf("MISSING ASC or DESC after sort field (%s)", arg)
	case len(a.order) > 0:
		a.order[len(a.order)-1].descending = option.Is(arg, "DESC")
	}
	return nil
}

func (a *arrangement) bind(b *Builder) error {
	for i, name := range a.names {
		slot, ok := b.resolve(string(name), true)
		if !ok {
			return option.Errorf("Property `%s` not loaded nor in schema", name)
		}
		a.order[i].slot = slot
	}
	switch {
	case a.hasCount:
	case len(a.order) > 0:
		a.count = defaultSortedRows
	default:
		a.count = maxRows
	}
	return nil
}

// end returns the number of rows up to the end of the range.
func (a *arrangement) end() int { return a.offset + a.count }

func (a *arrangement) open(r *run, in stream) stream {
	if len(a.order) > 0 && a.count > 0 {
		in = (&sorter{run: r, order: a.order, limit: a.end()}).open(in)
	}
	seen := 0
	return func() (Row, error) {
		for {
			row, err := in()
			seen++
			if seen == 1 && a.limitsTotal {
				r.total = min(r.total, a.count)
			}
			if row == nil || err != nil || seen > a.offset && seen <= a.end() {
				return row, err
			}
		}
	}
}

// A sorter finds the first rows in an order. It collects twice as many as it needs, and then drops the worse half.
type sorter struct {
	*run
	order order
	limit int
	rows  []numberedRow
	added int
	bound Row // Once rows have been dropped, only rows that sort before bound can be in the result.
}

// A numberedRow has its position in the input, which breaks ties.
type numberedRow struct {
	row    Row
	number int
}

func (s *sorter) open(in stream) stream {
	return s.deferred(func() ([]Row, error) {
		if err := in.each(s.add); err != nil {
			return nil, err
		}
		err := s.trim()
		rows := make([]Row, len(s.rows))
		for i := range rows {
			rows[i] = s.rows[i].row
		}
		return rows, err
	})
}

func (s *sorter) add(row Row) error {
	if s.bound != nil {
		if result, cost := s.order.compare(row, s.bound); result >= 0 {
			return s.Budget.Spend(cost)
		}
	}
	kept, err := s.keep(row)
	s.rows, s.added = append(s.rows, numberedRow{kept, s.added}), s.added+1
	if err != nil || len(s.rows) < 2*s.limit {
		return err
	}
	return s.trim()
}

func (s *sorter) trim() error {
	err := work.Sort(s.Budget, s.rows, func(a, b numberedRow) (int, int) {
		result, cost := s.order.compare(a.row, b.row)
		return cmp.Or(result, a.number-b.number), cost
	})
	if len(s.rows) > s.limit {
		for _, dropped := range s.rows[s.limit:] {
			s.release(rowBytes(dropped.row))
		}
		s.rows, s.bound = slices.Delete(s.rows, s.limit, len(s.rows)), s.rows[s.limit-1].row
	}
	return err
}
