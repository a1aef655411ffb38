package pipeline

import (
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/work"
)

// Result is the output of a pipeline. It refers neither to the index nor to the command.
type Result struct {
	Total int // the number of rows that there would be without the last LIMIT
	// A row has a value for each name. After LOAD *, it ends with a list of further names and values.
	Rows   []Row
	names  []string
	format call.Format
}

// Size estimates the memory of r in bytes.
func (r *Result) Size() (bytes int) {
	for _, name := range r.names {
		bytes += expr.Text(name).Size()
	}
	for _, row := range r.Rows {
		bytes += rowBytes(row)
	}
	return bytes
}

// Take moves up to count leading rows to a new Result. It stops early once those exceed maxBytes, and returns their
// size.
func (r *Result) Take(count, maxBytes int) (page *Result, bytes int) {
	page = &Result{Total: r.Total, names: r.names, format: r.format}
	for len(r.Rows) > 0 && len(page.Rows) < count && bytes <= maxBytes {
		page.Rows, bytes = append(page.Rows, r.Rows[0]), bytes+expr.SizeOf(r.Rows[0])
		r.Rows[0], r.Rows = nil, r.Rows[1:]
	}
	return page, bytes
}

// Write writes the reply of FT.AGGREGATE.
func (r *Result) Write(out *reply.Writer, budget *work.Budget) error {
	if !out.Resp3() {
		out.Array(1 + len(r.Rows))
		out.Int(int64(r.Total))
		return r.WriteRows(out, budget)
	}
	out.Map(5)
	writeEmpty(out, "attributes")
	out.Simple("format")
	out.Simple(r.format.Keyword())
	out.Simple("results")
	out.Array(len(r.Rows))
	err := r.writeRows(out, budget, r.writeWrappedRow)
	out.Simple("total_results")
	out.Int(int64(r.Total))
	writeEmpty(out, "warning")
	return err
}

func writeEmpty(out *reply.Writer, name string) {
	out.Simple(name)
	out.Array(0)
}

// WriteRows writes each row as a map.
func (r *Result) WriteRows(out *reply.Writer, budget *work.Budget) error {
	return r.writeRows(out, budget, r.writeRow)
}

func (r *Result) writeRows(out *reply.Writer, budget *work.Budget, write func(*reply.Writer, Row)) error {
	for _, row := range r.Rows {
		before := len(out.Buf)
		write(out, row)
		if out.Exceeded() {
			return reply.ErrTooLarge
		}
		if err := budget.Spend(len(row) + expr.Cost(len(out.Buf)-before)); err != nil {
			return err
		}
	}
	return nil
}

func (r *Result) writeWrappedRow(out *reply.Writer, row Row) {
	out.Map(2)
	out.Simple("extra_attributes")
	r.writeRow(out, row)
	writeEmpty(out, "values")
}

// writeRow writes one of r.Rows as a map, without its missing properties.
func (r *Result) writeRow(out *reply.Writer, row Row) {
	var others []expr.Value
	if len(row) > len(r.names) {
		others = row[len(r.names)].Elements()
	}
	present := len(others) / 2
	for i := range r.names {
		if row[i].Kind() != expr.KindMissing {
			present++
		}
	}
	out.Map(present)
	for i, name := range r.names {
		if row[i].Kind() != expr.KindMissing {
			out.BulkString(name)
			r.writeValue(out, row[i])
		}
	}
	for _, v := range others {
		r.writeValue(out, v)
	}
}

func (r *Result) writeValue(out *reply.Writer, v expr.Value) {
	switch kind := v.Kind(); {
	case v.Matches() != "":
		r.format.WriteMatches(out, []byte(v.Matches()))
	case kind == expr.KindNumber:
		x, _ := v.Float()
		r.format.WriteNumber(out, x)
	case kind == expr.KindText:
		out.BulkString(v.String())
	case kind == expr.KindList:
		out.Array(len(v.Elements()))
		for _, element := range v.Elements() {
			r.writeValue(out, element)
		}
	default:
		out.Null()
	}
}
