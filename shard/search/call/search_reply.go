package call

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/index"
)

// write writes the reply. In RESP2 it is one flat array. In RESP3 it is a map, and so is each row.
func (m *merge) write(out *reply.Writer) (err error) {
	width := m.rowWidth()
	if m.resp3 {
		out.Map(5)
		out.Simple("attributes")
		out.Array(0)
		out.Simple("format")
		out.Simple(m.format.Keyword())
		out.Simple("results")
		out.Array(len(m.rows))
	} else {
		out.Array(1 + len(m.rows)*width)
		out.Int(int64(m.total))
	}
	for i := 0; err == nil && i < len(m.rows) && !out.Exceeded(); i++ {
		m.writeRow(out, &m.rows[i], width)
		err = m.budget.Spend(width + len(m.rows[i].loaded)/bytesPerWork)
	}
	if m.resp3 {
		out.Simple("total_results")
		out.Int(int64(m.total))
		out.Simple("warning")
		out.Array(0)
	}
	return err
}

// rowWidth returns the number of values in a row.
func (q *search) rowWidth() int {
	width := 1
	for _, isPresent := range []bool{q.withScores, q.withPayloads, q.withSortKeys, q.withContent, q.resp3} {
		if isPresent {
			width++
		}
	}
	return width
}

func (m *merge) writeRow(out *reply.Writer, r *row, width int) {
	if m.resp3 {
		out.Map(width)
	}
	label(out, "id").BulkString(r.Key)
	content := r.loaded[min(countBytes, len(r.loaded)):]
	if m.withScores {
		content = m.writeScore(label(out, "score"), r, content)
	}
	if m.withPayloads {
		content = copyValue(label(out, "payload"), content)
	}
	if m.withSortKeys {
		writeSortKey(label(out, "sortkey"), r.sortKey)
	}
	if m.withContent {
		label(out, "extra_attributes").Map(int(binary.LittleEndian.Uint32(r.loaded)))
		out.Raw(content)
	}
	if m.resp3 {
		label(out, "values").Array(0)
	}
}

// label writes the name that the next value has in RESP3, and returns out.
func label(out *reply.Writer, name string) *reply.Writer {
	if out.Resp3() {
		out.Simple(name)
	}
	return out
}

func (m *merge) finalScore(r *row) float64 {
	if m.options.Request.Scorer == index.BM25StdNorm && m.highest > 0 {
		return r.Score / m.highest
	}
	return r.Score
}

func writeSortKey(out *reply.Writer, key index.Value) {
	switch key.Kind {
	case index.Number:
		out.Bulk(num.AppendFloat17([]byte{'#'}, key.Number))
	case index.Text:
		out.BulkString("$" + key.Text)
	default:
		out.Null()
	}
}
