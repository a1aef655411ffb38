package pipeline

import (
	"cmp"
	"math"

	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/work"
)

// A reducer summarizes one property of the rows of one group. Those that compute numbers ignore other values.
type reducer interface {
	add(r *run, row Row, slot int) error
	result(r *run) (expr.Value, error)
}

// deviation computes the standard deviation of a sample, by Welford's method.
type deviation struct{ count, mean, squares float64 }

func (d *deviation) add(_ *run, row Row, slot int) error {
	for _, v := range elementsOf(row, slot) {
		if x, ok := v.Float(); ok {
			delta := x - d.mean
			d.count++
			d.mean += delta / d.count
			d.squares += float64(delta * (x - d.mean))
		}
	}
	return nil
}

func (d *deviation) result(*run) (expr.Value, error) {
	if d.count < 2 {
		return expr.Number(0), nil
	}
	return expr.Number(math.Sqrt(d.squares / (d.count - 1))), nil
}

// quantile finds the smallest number that at least a fraction of the numbers do not exceed.
type quantile struct {
	fraction float64
	numbers  []float64
}

func (q *quantile) add(r *run, row Row, slot int) error {
	const floatBytes = 8
	before := cap(q.numbers)
	for _, v := range elementsOf(row, slot) {
		if x, ok := v.Float(); ok {
			q.numbers = append(q.numbers, x)
		}
	}
	return r.hold((cap(q.numbers) - before) * floatBytes)
}

func (q *quantile) result(r *run) (expr.Value, error) {
	if len(q.numbers) == 0 {
		return expr.Number(math.NaN()), nil
	}
	err := work.Sort(r.Budget, q.numbers, func(x, y float64) (int, int) { return cmp.Compare(x, y), 1 })
	rank := int(math.Ceil(q.fraction * float64(len(q.numbers))))
	return expr.Number(q.numbers[max(rank, 1)-1]), err
}

type valueSet map[string]struct{}

// insert adds v to the set, and reports whether it is new.
func (s *valueSet) insert(r *run, v expr.Value) (isNew bool, err error) {
	const smallestMap = 4 * mapEntryBytes
	r.key = v.AppendKey(r.key[:0])
	if _, ok := (*s)[string(r.key)]; ok {
		return false, nil
	}
	bytes := mapEntryBytes + len(r.key)
	if *s == nil {
		*s, bytes = valueSet{}, bytes+smallestMap
	}
	(*s)[string(r.key)] = struct{}{}
	return true, r.hold(bytes)
}

type distinctCount struct{ seen valueSet }

func (d *distinctCount) add(r *run, row Row, slot int) (err error) {
	if row[slot].HasContent() {
		_, err = d.seen.insert(r, row[slot])
	}
	return err
}

func (d *distinctCount) result(*run) (expr.Value, error) {
	return expr.Number(float64(len(d.seen))), nil
}

// distinctList lists values in the order of their first occurrences.
type distinctList struct {
	seen   valueSet
	values []expr.Value
}

func (d *distinctList) add(r *run, row Row, slot int) error {
	for _, v := range elementsOf(row, slot) {
		isNew, err := d.seen.insert(r, v)
		if isNew && err == nil {
			d.values, err = append(d.values, v.Clone()), r.hold(v.Size())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (d *distinctList) result(*run) (expr.Value, error) { return expr.List(d.values), nil }

// first finds the value in the first row, which is chosen by a key if there is one.
type first struct {
	by         *sortKey
	found      bool
	value, key expr.Value
}

func (f *first) add(r *run, row Row, slot int) error {
	var key expr.Value
	if f.by != nil && row[f.by.slot].HasContent() {
		key = row[f.by.slot]
	}
	if f.found && (f.by == nil || f.by.compare(key, f.key) >= 0) {
		return r.spend(key.Size())
	}
	f.found = true
	return cmp.Or(r.replace(&f.key, key), r.replace(&f.value, row[slot]))
}

func (f *first) result(*run) (expr.Value, error) { return cmp.Or(f.value, expr.Null()), nil }

// replace stores a copy of v in place of a value that is held.
func (r *run) replace(held *expr.Value, v expr.Value) error {
	r.release(held.Size())
	*held = v.Clone()
	return r.hold(v.Size())
}

// sample chooses values by reservoir sampling.
type sample struct {
	size, seen int
	values     []expr.Value
}

func (s *sample) add(r *run, row Row, slot int) error {
	v := row[slot]
	if v.Kind() == expr.KindMissing {
		return nil
	}
	s.seen++
	if s.seen <= s.size {
		s.values = append(s.values, v.Clone())
		return r.hold(v.Size())
	}
	i := r.random.Intn(s.seen)
	if i >= s.size {
		return nil
	}
	return r.replace(&s.values[i], v)
}

func (s *sample) result(*run) (expr.Value, error) { return expr.List(s.values), nil }
