// Package hybrid implements FT.HYBRID, which runs a text search and a vector search at one snapshot.
//
// Each node sends its best documents for either search, with the fields that the command loads. The coordinator ranks
// them for each search, fuses the two rankings into one score, and passes the documents to a pipeline in the order of
// that score. All ties are broken by key, so the reply does not depend on where the documents are.
package hybrid

import (
	"time"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/pipeline"
	"github.com/troupedb/troupe/shard/search/work"
)

// These are the scores of a document. The first two also identify the searches.
const (
	byText = iota
	byVector
	fused

	searches = fused
)

// hybrid implements call.Call.
type hybrid struct {
	fusion
	timeout time.Duration
	plan    *pipeline.Plan
	keySlot int
	yields  []yield
}

// yield is a property that holds one of the scores.
type yield struct{ score, slot int }

func (h *hybrid) Requests() []*index.Request {
	return []*index.Request{&h.requests[byText], &h.requests[byVector]}
}

func (h *hybrid) Timeout() time.Duration { return h.timeout }

func (h *hybrid) Coordinate(parts call.Parts, budget *work.Budget, out *reply.Writer) error {
	candidates, err := h.gather(parts, budget)
	if err != nil {
		return err
	}
	span := budget.Begin("Hybrid Merger")
	candidates, err = h.fuse(candidates, budget)
	span.End(len(candidates))
	if err != nil {
		return err
	}
	rows := make([]pipeline.Row, len(candidates))
	for i, c := range candidates {
		rows[i] = h.completeRow(c)
	}
	result, err := h.plan.Run(rows, budget)
	if err != nil {
		return err
	}
	return write(out, result, parts.Elapsed(), budget)
}

func (h *hybrid) completeRow(c *candidate) pipeline.Row {
	c.row[h.keySlot] = expr.Text(c.Key)
	for _, y := range h.yields {
		if c.has(y.score) {
			c.row[y.slot] = expr.Number(c.scores[y.score])
		}
	}
	return c.row
}

// write writes the reply. FT.PROFILE adds a last entry to it, which has no name in RESP2.
func write(out *reply.Writer, result *pipeline.Result, elapsed time.Duration, budget *work.Budget) error {
	const entries = 4
	switch {
	case budget.Profile() == nil:
		out.Map(entries)
	case out.Resp3():
		out.Map(entries + 1)
	default:
		out.Array(2*entries + 1)
	}
	out.Simple("total_results")
	out.Int(int64(result.Total))
	out.Simple("results")
	out.Array(len(result.Rows))
	err := result.WriteRows(out, budget)
	out.Simple("warnings")
	out.Array(0)
	out.Simple("execution_time")
	out.Double(float64(elapsed) / float64(time.Millisecond))
	return err
}
