package pipeline

import (
	"math"

	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/expr"
)

// A combiner is a reducer that accepts rows in any order, and on several nodes.
type combiner interface {
	reducer
	state() expr.Value
	// combine adds the rows that another combiner of the same kind has seen.
	combine(state expr.Value) error
}

func isCombiner(r reducer) bool {
	_, ok := r.(combiner)
	return ok
}

func ignoresOrder(r reducer) bool {
	switch r.(type) {
	case combiner, *distinctCount, *quantile:
		return true
	}
	return false
}

// packState returns the numbers as a state.
func packState(numbers ...float64) expr.Value {
	var packed []byte
	for _, x := range numbers {
		packed = call.AppendFloat(packed, x)
	}
	return expr.Text(string(packed))
}

func unpackState(state expr.Value) *call.Decoder { return &call.Decoder{Rest: []byte(state.String())} }

type count struct{ rows float64 }

func (c *count) add(*run, Row, int) error {
	c.rows++
	return nil
}

func (c *count) combine(state expr.Value) error {
	d := unpackState(state)
	c.rows += d.Float()
	return d.Err
}

func (c *count) state() expr.Value               { return packState(c.rows) }
func (c *count) result(*run) (expr.Value, error) { return expr.Number(c.rows), nil }

// sum also adds up its rounding errors. That doubles its precision, so that the order of the rows shows in the result
// only after an overflow or an extreme cancellation.
type sum struct{ total, lost, count float64 }

func (s *sum) include(x, lost, count float64) {
	total := s.total + x
	added := total - s.total
	s.lost += (s.total - (total - added)) + (x - added) + lost
	s.total, s.count = total, s.count+count
}

func (s *sum) add(_ *run, row Row, slot int) error {
	if x, ok := row[slot].Float(); ok {
		s.include(x, 0, 1)
	}
	return nil
}

func (s *sum) combine(state expr.Value) error {
	d := unpackState(state)
	s.include(d.Float(), d.Float(), d.Float())
	return d.Err
}

func (s *sum) value() float64 {
	switch {
	case s.count == 0:
		return math.NaN()
	case math.IsInf(s.total, 0):
		return s.total
	}
	return s.total + s.lost
}

func (s *sum) state() expr.Value               { return packState(s.total, s.lost, s.count) }
func (s *sum) result(*run) (expr.Value, error) { return expr.Number(s.value()), nil }

type average struct{ sum }

func (a *average) result(*run) (expr.Value, error) { return expr.Number(a.value() / a.count), nil }

// extreme finds the number whose product with sign is the largest.
type extreme struct{ sign, largest float64 }

func (e *extreme) add(_ *run, row Row, slot int) error {
	if x, ok := row[slot].Float(); ok && !math.IsNaN(x) {
		e.largest = max(e.largest, e.sign*x)
	}
	return nil
}

func (e *extreme) combine(state expr.Value) error {
	d := unpackState(state)
	e.largest = max(e.largest, d.Float())
	return d.Err
}

func (e *extreme) state() expr.Value               { return packState(e.largest) }
func (e *extreme) result(*run) (expr.Value, error) { return expr.Number(e.sign * e.largest), nil }
