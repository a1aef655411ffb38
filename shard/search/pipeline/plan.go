// Package pipeline implements FT.AGGREGATE, and the stages that FT.HYBRID runs after its fusion.
//
// A Builder turns clauses into a Plan, in which each property has a fixed position in a row, its slot. A property that
// is defined again gets another slot, so everything that any LOAD needs can be read before the first stage. Each stage
// pulls rows from the one before.
//
// The stages are deterministic: a sort keeps the order of ties, and groups are sorted by their values. FT.AGGREGATE
// feeds them in the order of the keys wherever that matters, so its reply does not depend on where the documents are.
package pipeline

import (
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/work"
)

// Row holds a value for each slot.
type Row = []expr.Value

// A stream returns the next row, which the caller may use and change until its next call. At the end it returns nil,
// and must not be called again.
type stream func() (Row, error)

// A stage is one step of a plan.
type stage interface {
	// bind resolves the properties that the stage reads, and defines those that it writes.
	bind(b *Builder) error
	open(r *run, in stream) stream
	// profileName returns the name that FT.PROFILE shows.
	profileName() string
}

// Plan is a compiled pipeline. It is immutable.
type Plan struct {
	source
	stages []stage
	output *scope
}

// Run passes rows that a Loader has created through the stages.
func (p *Plan) Run(rows []Row, budget *work.Budget) (*Result, error) {
	r := newRun(budget)
	r.total = len(rows)
	return p.output.collect(r, r.chain(r.deferred(func() ([]Row, error) { return rows, nil }), p.stages), p.Format)
}

// maxHeldBytes limits the memory of one run even without maxmemory.
const maxHeldBytes = 1 << 30

const errMemory reply.Error = "ERR the aggregation needs more than 1 GiB of memory" + reply.Undone

// run is the state of one execution of stages.
type run struct {
	expr.Evaluator
	// total is the count in the reply: that of the matches or of the last groups, less the rows that FILTER has
	// removed.
	total             int
	held              int // bytes
	heldPeak, rowPeak work.Peak
	key               []byte   // a buffer for the key of a map
	random            rng.Rand // Its seed is always the same, so that replies can be reproduced.
}

func newRun(budget *work.Budget) *run { return &run{Evaluator: expr.Evaluator{Budget: budget}} }

func (r *run) chain(rows stream, stages []stage) stream {
	for _, s := range stages {
		rows = r.profile(s.profileName(), s.open(r, rows))
	}
	return rows
}

// spend counts the work of handling values of the given size.
func (r *run) spend(bytes int) error { return r.Budget.Spend(expr.Cost(bytes)) }

// hold counts memory that is about to be filled.
func (r *run) hold(bytes int) error {
	r.held += bytes
	if r.held > maxHeldBytes {
		return errMemory
	}
	if err := r.heldPeak.Reach(r.Budget, r.held); err != nil {
		return err
	}
	return r.spend(bytes)
}

func (r *run) release(bytes int) { r.held -= bytes }

// rowBytes estimates the memory of a row in a slice of rows.
func rowBytes(row Row) int { return expr.ValueBytes + expr.SizeOf(row) }

// keep returns a copy of a row that stays valid.
func (r *run) keep(row Row) (Row, error) {
	if err := r.hold(rowBytes(row)); err != nil {
		return nil, err
	}
	return expr.CloneAll(row), nil
}

// all returns a copy of each row of a stream.
func (r *run) all(in stream) (rows []Row, err error) {
	err = in.each(func(row Row) error {
		kept, err := r.keep(row)
		rows = append(rows, kept)
		return err
	})
	return rows, err
}

// deferred returns a stream of the rows that compute returns when the first one is needed. It yields copies, because
// what later stages add to a row must not accumulate.
func (r *run) deferred(compute func() ([]Row, error)) stream {
	var rows []Row
	row, computed := Row{}, false
	return func() (_ Row, err error) {
		if !computed {
			rows, err = compute()
			computed = true
		}
		if err != nil || len(rows) == 0 {
			return nil, err
		}
		row, rows = append(row[:0], rows[0]...), rows[1:]
		return row, r.Budget.Spend(1 + len(row))
	}
}

func (in stream) each(f func(Row) error) error {
	for {
		row, err := in()
		if row == nil || err != nil {
			return err
		}
		if err := f(row); err != nil {
			return err
		}
	}
}
