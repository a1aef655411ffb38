package pipeline

import (
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/option"
)

// maxRowBytes limits a row to which APPLY adds a text or a list, and the keys of a group.
const maxRowBytes = 64 << 20

const errLargeRow reply.Error = "ERR a row of the aggregation would exceed 64 MiB" + reply.Undone

// apply stores the value of an expression in each row.
type apply struct {
	text, name []byte
	expression *expr.Expr
	slot       int
}

func (b *Builder) parseApply(s *option.Scanner) error {
	text, err := s.Bytes()
	if err != nil {
		return option.Bad("APPLY/FILTER", err)
	}
	name, err := parseAlias(s, text)
	if err != nil {
		return reply.Error("AS needs argument")
	}
	b.stages = append(b.stages, &apply{text: text, name: name})
	return nil
}

// parseAlias reads an optional AS clause.
func parseAlias(s *option.Scanner, byDefault []byte) ([]byte, error) {
	hasAlias := s.Accept("AS")
	if !hasAlias {
		return byDefault, nil
	}
	return s.Bytes()
}

func (a *apply) bind(b *Builder) (err error) {
	a.expression, err = b.compile(a.text)
	a.slot = b.current.define(string(a.name))
	return err
}

func (a *apply) open(r *run, in stream) stream {
	return func() (Row, error) {
		row, err := in()
		if row == nil || err != nil {
			return nil, err
		}
		row[a.slot], err = r.Evaluate(a.expression, row)
		if err != nil || row[a.slot].Kind() < expr.KindText {
			return row, err
		}
		size := rowBytes(row)
		if size > maxRowBytes {
			return nil, errLargeRow
		}
		if err := r.rowPeak.Reach(r.Budget, size); err != nil {
			return nil, err
		}
		row[a.slot] = row[a.slot].Clone() // It may be a small part of a large intermediate value.
		return row, r.spend(len(row) + row[a.slot].Size())
	}
}

// filter removes the rows for which an expression is false.
type filter struct {
	text      []byte
	condition *expr.Expr
}

func (b *Builder) parseFilter(s *option.Scanner) error {
	text, err := s.Bytes()
	b.stages = append(b.stages, &filter{text: text})
	return option.Bad("APPLY/FILTER", err)
}

func (f *filter) bind(b *Builder) (err error) {
	f.condition, err = b.compile(f.text)
	return err
}

func (f *filter) open(r *run, in stream) stream {
	return func() (Row, error) {
		for {
			row, err := in()
			if row == nil || err != nil {
				return nil, err
			}
			v, err := r.Evaluate(f.condition, row)
			if v.IsTrue() || err != nil {
				return row, err
			}
			r.total--
		}
	}
}
