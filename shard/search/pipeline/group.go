package pipeline

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/work"
)

// A grouping is a GROUPBY clause. Its rows begin with the keys, which are followed by the results of the reducers.
type grouping struct {
	names      [][]byte
	reductions []*reduction
	slots      []int // of the keys in the input
	output     *scope
	phase      phase
}

// phase tells which share of a GROUPBY a stage computes.
type phase uint8

const (
	whole   phase = iota
	partial       // Its rows hold the states of combiners instead of their results.
	final         // It reads the rows of partial groupings.
)

func (b *Builder) parseGrouping(s *option.Scanner) error {
	names, err := s.List()
	if err != nil {
		return option.Bad("GROUPBY", err)
	}
	for _, name := range names {
		if !bytes.HasPrefix(name, []byte("@")) {
			return option.Errorf("Bad arguments for GROUPBY: Unknown property `%s`. Did you mean `@%[1]s`?", name)
		}
	}
	g := &grouping{names: names, output: newScope()}
	b.stages, b.latest, b.groupings = append(b.stages, g), nil, b.groupings+1
	for len(g.reductions) < maxArguments && s.Accept("REDUCE") {
		r, err := parseReduction(s)
		if err != nil {
			return err
		}
		g.reductions = append(g.reductions, r)
	}
	return nil
}

func (g *grouping) bind(b *Builder) error {
	for _, arg := range g.names {
		name := propertyName(arg)
		slot, ok := b.resolve(name, true)
		if !ok {
			return option.Errorf("No such property `%s`", name)
		}
		g.slots = append(g.slots, slot)
		if err := g.define(name); err != nil {
			return err
		}
	}
	for _, r := range g.reductions {
		if err := r.bind(b); err != nil {
			return err
		}
		if err := g.define(r.outputName()); err != nil {
			return err
		}
	}
	b.current = g.output
	return nil
}

func (g *grouping) define(name string) error {
	if g.output.has(name) {
		return option.Errorf("Property `%s` specified more than once", name)
	}
	g.output.define(name)
	return nil
}

// width returns the length of the stage's rows. They always have slot 0, which a later COUNT is given.
func (g *grouping) width() int { return max(g.output.width, 1) }

// hasOnly reports whether all reducers pass a test.
func (g *grouping) hasOnly(test func(reducer) bool) bool {
	return !slices.ContainsFunc(g.reductions, func(r *reduction) bool { return !test(r.newReducer()) })
}

// split returns a stage for each node, and one that combines their rows.
func (g *grouping) split() (first, second *grouping) {
	first, second = new(*g), new(*g)
	first.phase, second.phase, second.slots = partial, final, nil
	for slot := range g.slots {
		second.slots = append(second.slots, slot)
	}
	return first, second
}

func (g *grouping) open(r *run, in stream) stream {
	t := &groupTable{grouping: g, run: r, keys: make(Row, g.width()), numbers: map[string]int{}}
	return r.deferred(func() ([]Row, error) {
		if err := in.each(func(row Row) error { return t.add(row, 0) }); err != nil {
			return nil, err
		}
		r.total = len(t.rows)
		if err := t.finish(); err != nil || g.phase == partial {
			return t.rows, err
		}
		return t.rows, work.Sort(r.Budget, t.rows, func(a, b Row) (int, int) {
			a, b = a[:len(g.slots)], b[:len(g.slots)]
			return slices.CompareFunc(a, b, expr.Compare), expr.Cost(expr.SizeOf(a))
		})
	})
}

// These are estimates of the memory for an entry of a map without its key, and for an empty reducer with its state.
const (
	mapEntryBytes = 48
	reducerBytes  = 112
)

// groupTable holds the groups of one run.
type groupTable struct {
	*grouping
	*run
	keys     Row            // of the group that is being looked up
	numbers  map[string]int // the position of each group in rows, by its encoded keys
	rows     []Row
	reducers []reducer // those of each group in turn
}

// add chooses the keys from a position on, and adds a row to the resulting groups. If a key is a list, the row belongs
// to the group of each element.
func (t *groupTable) add(row Row, position int) error {
	if position == len(t.slots) {
		return t.reduce(row)
	}
	choices := elementsOf(row, t.slots[position])
	if len(choices) == 0 {
		choices = []expr.Value{expr.Null()}
	}
	for _, t.keys[position] = range choices {
		if err := t.add(row, position+1); err != nil {
			return err
		}
	}
	return nil
}

// elementsOf returns the value in a slot as a list, which is empty if the value is missing.
func elementsOf(row Row, slot int) []expr.Value {
	if kind := row[slot].Kind(); kind == expr.KindList || kind == expr.KindMissing {
		return row[slot].Elements()
	}
	return row[slot : slot+1]
}

func (t *groupTable) reduce(row Row) error {
	group, err := t.find()
	if err != nil {
		return err
	}
	for i, reducer := range t.reducersOf(group) {
		slot := t.reductions[i].slot
		if t.phase == final {
			slot = len(t.slots) + i
			err = reducer.(combiner).combine(row[slot])
		} else {
			err = reducer.add(t.run, row, slot)
		}
		if err != nil {
			return err
		}
		if err := t.spend(row[slot].Size()); err != nil {
			return err
		}
	}
	return nil
}

// find returns the number of the group with the chosen keys, which it creates if necessary.
func (t *groupTable) find() (int, error) {
	t.key = t.key[:0]
	for _, v := range t.keys[:len(t.slots)] {
		t.key = v.AppendKey(t.key)
		if len(t.key) > maxRowBytes {
			return 0, errLargeRow
		}
	}
	if group, ok := t.numbers[string(t.key)]; ok {
		return group, t.spend(expr.SizeOf(t.keys[:len(t.slots)]))
	}
	if err := t.hold(mapEntryBytes + len(t.key) + len(t.reductions)*reducerBytes); err != nil {
		return 0, err
	}
	for _, r := range t.reductions {
		t.reducers = append(t.reducers, r.newReducer())
	}
	row, err := t.keep(t.keys)
	t.numbers[string(t.key)] = len(t.rows)
	t.rows = append(t.rows, row)
	return len(t.rows) - 1, err
}

func (t *groupTable) reducersOf(group int) []reducer {
	return t.reducers[group*len(t.reductions):][:len(t.reductions)]
}

// finish stores the results or states of the reducers in the rows.
func (t *groupTable) finish() (err error) {
	for group, row := range t.rows {
		for i, reducer := range t.reducersOf(group) {
			if t.phase == partial {
				row[len(t.slots)+i] = reducer.(combiner).state()
			} else {
				row[len(t.slots)+i], err = reducer.result(t.run)
			}
			if err != nil {
				return err
			}
		}
		if err := t.spend(rowBytes(row)); err != nil {
			return err
		}
	}
	return nil
}
