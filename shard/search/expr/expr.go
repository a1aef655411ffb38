// Package expr parses and evaluates the expressions of APPLY and FILTER. An expression refers to the properties of a
// row by name, and Bind turns those names into positions once, before any row is evaluated. All errors except those of
// a budget are of the type reply.Error.
package expr

import (
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/work"
)

// Expr is a syntax tree. After Bind it is immutable and safe for concurrent use.
type Expr struct {
	form     form
	value    Value     // of a literal
	name     string    // of a property
	slot     int       // the position of a property in a row
	function *function // of a call
	operands []*Expr
}

type form uint8

const (
	call form = iota // of a function or an operator that needs all of its operands
	literal
	property
	and
	or
	choice    // case(condition, a, b)
	existence // exists(a)
)

// TermsProperty is the property from which matched_terms reads the terms of the query that a document contains. An
// expression cannot spell its name, and it may be missing.
const TermsProperty = "matched_terms()"

// Bind asks resolve for the position of each property in a row.
func (e *Expr) Bind(resolve func(name string) (slot int, err error)) (err error) {
	if e.form == property {
		e.slot, err = resolve(e.name)
		return err
	}
	for _, operand := range e.operands {
		if err := operand.Bind(resolve); err != nil {
			return err
		}
	}
	return nil
}

// MaxCreatedBytes limits the texts and lists that one evaluation creates, including intermediate ones.
const MaxCreatedBytes = 16 << 20

// ErrTooLarge means that an evaluation has exceeded MaxCreatedBytes.
const ErrTooLarge reply.Error = "ERR an expression may create at most 16 MiB of values for a row" + reply.Undone

// bytesPerUnit is the number of bytes that can be copied, compared or converted in a unit of work.
const bytesPerUnit = 64

// Cost returns the units of work for handling values of the given size.
func Cost(bytes int) int { return 1 + bytes/bytesPerUnit }

// Evaluator evaluates expressions, and reuses its memory. It is not safe for concurrent use.
type Evaluator struct {
	Budget *work.Budget
	// Work counts the units of work of all evaluations. They fail once it exceeds MaxWork, unless that is 0.
	Work, MaxWork int

	row         []Value
	stack       []Value // the arguments of the calls in progress
	created     int     // see MaxCreatedBytes
	createdPeak work.Peak
}

// Evaluate returns the value of e for a row. The result is never missing, and may share memory with the row's values.
func (ev *Evaluator) Evaluate(e *Expr, row []Value) (Value, error) {
	ev.row, ev.stack, ev.created = row, ev.stack[:0], 0
	return ev.evaluate(e)
}

// ErrTooMuchWork means that an Evaluator has exceeded its MaxWork.
const ErrTooMuchWork reply.Error = "ERR the expression takes too much work"

func (ev *Evaluator) spend(units int) error {
	ev.Work += units
	if ev.MaxWork > 0 && ev.Work > ev.MaxWork {
		return ErrTooMuchWork
	}
	return ev.Budget.Spend(units)
}

func (ev *Evaluator) evaluate(e *Expr) (Value, error) {
	if err := ev.spend(1); err != nil {
		return Value{}, err
	}
	switch e.form {
	case literal:
		return e.value, nil
	case property:
		if ev.row[e.slot].kind == KindMissing && e.name != TermsProperty {
			return Value{}, option.Errorf(
				"Could not find the value for a parameter name, consider using EXISTS if applicable for %s", e.name)
		}
		return ev.row[e.slot], nil
	case call:
		return ev.call(e)
	case existence:
		return ev.exists(e.operands[0])
	}
	return ev.branch(e)
}

func (ev *Evaluator) exists(e *Expr) (Value, error) {
	if e.form == property {
		return boolean(ev.row[e.slot].kind != KindMissing), nil
	}
	_, err := ev.evaluate(e)
	return boolean(true), err
}

// branch evaluates a form whose first operand decides which other one is needed.
func (ev *Evaluator) branch(e *Expr) (Value, error) {
	first, err := ev.evaluate(e.operands[0])
	switch holds := first.IsTrue(); {
	case err != nil:
		return Value{}, err
	case e.form == choice && holds:
		return ev.evaluate(e.operands[1])
	case e.form == choice:
		return ev.evaluate(e.operands[2])
	case e.form == or && holds, e.form == and && !holds:
		return boolean(holds), nil
	}
	second, err := ev.evaluate(e.operands[1])
	return boolean(second.IsTrue()), err
}

func (ev *Evaluator) call(e *Expr) (Value, error) {
	base := len(ev.stack)
	for _, operand := range e.operands {
		v, err := ev.evaluate(operand)
		if err != nil {
			return Value{}, err
		}
		ev.stack = append(ev.stack, v)
	}
	args := ev.stack[base:]
	ev.stack = ev.stack[:base]
	result, err := e.function.apply(args)
	if err != nil {
		return Value{}, err
	}
	ev.created += result.Size()
	if ev.created > MaxCreatedBytes {
		return Value{}, ErrTooLarge
	}
	if err := ev.createdPeak.Reach(ev.Budget, ev.created); err != nil {
		return Value{}, err
	}
	return result, ev.spend(e.function.cost + Cost(SizeOf(args)+result.Size()))
}
