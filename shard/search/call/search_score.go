package call

import (
	"fmt"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/work"
)

const errExplainScore reply.Error = "EXPLAINSCORE must be accompanied with WITHSCORES"

// explainScore adds the explanation of its score to the current row.
func (s *searchServer) explainScore(budget *work.Budget) error {
	return s.reader.Inspect(func(*index.Index) error {
		explanation, err := s.details.Explain(s.loader.hit.ID, budget)
		writeExplanation(&s.loader.out, explanation)
		return err
	})
}

func writeExplanation(out *reply.Writer, e index.Explanation) {
	if len(e.Operands) == 0 {
		out.Simple(e.Text)
		return
	}
	out.Array(2)
	out.Simple(e.Text)
	out.Array(len(e.Operands))
	for _, operand := range e.Operands {
		writeExplanation(out, operand)
	}
}

// writeScore writes the score of a row, and returns its content without the explanation.
func (m *merge) writeScore(out *reply.Writer, r *row, content []byte) (rest []byte) {
	if !m.explainsScores {
		out.Double(m.finalScore(r))
		return content
	}
	out.Array(2)
	out.Double(m.finalScore(r))
	if m.options.Request.Scorer == index.BM25StdNorm { // Only the coordinator knows the last step.
		_, content = reply.Parse(content)
		content = reply.SkipValue(content)
		out.Array(2)
		out.Simple(fmt.Sprintf("Final BM25STD.NORM: %.2f = Original Score: %.2f / Max Score: %.2f",
			m.finalScore(r), r.Score, m.highest))
	}
	return copyValue(out, content)
}

// copyValue writes the first of some encoded values, and returns the others.
func copyValue(out *reply.Writer, values []byte) (rest []byte) {
	rest = reply.SkipValue(values)
	out.Raw(values[:len(values)-len(rest)])
	return rest
}
