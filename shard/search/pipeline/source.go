package pipeline

import (
	"slices"

	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

// keySlot holds the key of a row's document, until the first GROUPBY.
const keySlot = 0

// source describes how a hit becomes a row.
type source struct {
	// Format must be set before Builder.Plan is called.
	Format  call.Format
	input   *scope
	columns []column
	fields  []loadedField
}

// A column is a field whose value is in the index.
type column struct {
	slot  int
	field *schema.Field
}

type loadedField struct {
	slot      int
	path      *schema.Path
	field     *schema.Field // nil unless the path is in the schema
	isNumeric bool
}

func (s *source) addColumn(f *schema.Field, name string) int {
	slot := s.input.define(name)
	s.columns = append(s.columns, column{slot, f})
	return slot
}

// columnAt returns the field whose column fills a slot, or nil.
func (s *source) columnAt(slot int) *schema.Field {
	for _, c := range s.columns {
		if c.slot == slot {
			return c.field
		}
	}
	return nil
}

// NewRow returns a row for the first stage, in which all values are missing.
func (p *Plan) NewRow() Row { return make(Row, p.input.width) }

// AppendRow appends a row to a message.
func AppendRow(dst []byte, row Row) []byte {
	for _, v := range row {
		dst = v.Append(dst)
	}
	return dst
}

// ReadRow fills a row from a message, and returns the rest of that. The row's texts are views of the message.
func ReadRow(row Row, message string) (rest string, err error) {
	for i := range row {
		var ok bool
		row[i], message, ok = expr.Decode(message)
		if !ok {
			return "", call.ErrMalformed
		}
	}
	return message, nil
}

const (
	// fieldsPerLock limits the paths that are evaluated while a shard stays locked.
	fieldsPerLock = 8
	// loadCost is the work of finding a document.
	loadCost = 8
)

// Loader turns the hits of one node into rows. It is not safe for concurrent use.
type Loader struct {
	*source
	reader call.Reader
	buffer document.Buffer

	// The columns of a batch of hits are read under one lock.
	batch  []index.Hit
	values []index.Value // those of the batch, for each column in turn

	// These fields are the arguments and results of the callbacks, which are created once to avoid allocations.
	hit          *index.Hit
	row          Row
	pending      []loadedField
	loaded, cost int // bytes and units of work
	onIndex      func(*index.Index) error
	onFields     func(document.Document) error
}

// NewLoader returns a Loader that reads what the plan needs.
func (p *Plan) NewLoader(reader call.Reader) *Loader {
	l := &Loader{source: &p.source, reader: reader, row: p.NewRow()}
	l.onIndex, l.onFields = l.readColumns, l.readFields
	return l
}

// Load returns the row for a hit, which is valid until the next call.
func (l *Loader) Load(hit index.Hit, budget *work.Budget) (Row, error) {
	defer budget.Begin("Loader").End(1)
	l.batch = append(l.batch[:0], hit)
	if len(l.columns) > 0 {
		if err := l.reader.Inspect(l.onIndex); err != nil {
			return nil, err
		}
	}
	return l.loadAt(0, budget)
}

// loadAt is like Load for a hit of the batch, whose columns must have been read.
func (l *Loader) loadAt(position int, budget *work.Budget) (Row, error) {
	clear(l.row)
	l.hit, l.loaded = &l.batch[position], 0
	l.row[keySlot] = expr.Text(l.hit.Key)
	if err := l.fillColumns(position); err != nil {
		return nil, err
	}
	for l.pending = range slices.Chunk(l.fields, fieldsPerLock) {
		if err := l.readDocument(l.onFields, budget); err != nil {
			return nil, err
		}
	}
	if l.input.hasOthers {
		if err := l.readDocument(l.readOthers, budget); err != nil {
			return nil, err
		}
	}
	return l.row, budget.Spend(expr.Cost(rowBytes(l.row)))
}

func (l *Loader) readDocument(read func(document.Document) error, budget *work.Budget) error {
	l.cost = loadCost
	if err := l.reader.Load(*l.hit, read); err != nil {
		return err
	}
	return budget.Spend(l.cost)
}

// count limits the size of a row, which can hold one value many times.
func (l *Loader) count(bytes int) error {
	l.loaded += bytes
	if l.loaded > document.MaxLoadBytes {
		return document.ErrTooLarge
	}
	return nil
}

func (l *Loader) readColumns(x *index.Index) error {
	l.values = l.values[:0]
	for _, c := range l.columns {
		l.values = x.AppendColumn(l.values, l.batch, c.field.Number, l.reader.Now())
	}
	return nil
}

func (l *Loader) fillColumns(position int) error {
	bytes := 0
	for i, c := range l.columns {
		switch v := &l.values[i*len(l.batch)+position]; v.Kind {
		case index.Number:
			l.row[c.slot] = expr.Number(v.Number)
		case index.Text:
			l.row[c.slot] = expr.Text(v.Text)
			bytes += len(v.Text)
		}
	}
	return l.count(bytes)
}

func (l *Loader) readFields(doc document.Document) error {
	doc.Work, doc.AllMatches = &l.cost, l.Format != call.FirstMatch
	for _, f := range l.pending {
		v, err := doc.LoadField(f.path, f.field, l.reader.Now())
		if err == nil {
			err = l.count(v.Size())
		}
		if err != nil {
			return err
		}
		if f.isNumeric {
			v = v.AsNumber()
		}
		l.row[f.slot] = v.Copy()
	}
	return nil
}

func (l *Loader) readOthers(doc document.Document) error {
	doc.AllMatches = l.Format != call.FirstMatch
	var others []expr.Value
	err := l.buffer.LoadAll(doc, l.reader.Now(), func(name []byte, v document.Value) {
		if !l.input.has(string(name)) {
			others = append(others, expr.Text(string(name)), v.Copy())
		}
	})
	l.row[l.input.othersSlot] = expr.List(others)
	return err
}
