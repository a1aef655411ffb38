package index

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/work"
)

// Explanation is a step in the computation of a score, in the format of Redis's EXPLAINSCORE.
type Explanation struct {
	Text     string
	Operands []Explanation
}

// maxExplanationBytes limits the texts for one hit.
const maxExplanationBytes = 1 << 20

const errLongExplanation reply.Error = "ERR the explanation of a score would exceed 1 MiB"

// Explain explains the score of a hit.
func (d Details) Explain(id ID, budget *work.Budget) (Explanation, error) {
	d.search.budget = budget
	x := explainer{search: d.search, entry: d.search.entries.at(id)}
	explanation := x.total()
	return explanation, x.err
}

// explainer takes its scores from the clauses themselves, so it evaluates each one again for every level above it.
type explainer struct {
	*search
	entry *entry
	bytes int
}

func (x *explainer) step(format string, args ...any) Explanation {
	const workPerArgument = 4
	text := fmt.Sprintf(format, args...)
	x.bytes += len(text)
	x.spend(len(args)*workPerArgument + len(text)/bytesPerUnit)
	if x.bytes > maxExplanationBytes {
		x.err = cmp.Or[error](x.err, errLongExplanation)
	}
	return Explanation{Text: text}
}

func (e Explanation) of(operands ...Explanation) Explanation { return Explanation{e.Text, operands} }

func (x *explainer) outcome(c clause) outcome { return c.evaluate(x.search, x.entry, false) }

// total explains scoring.total.
func (x *explainer) total() Explanation {
	const bm25 = "Final BM25 : words BM25 %.2f * document score %.2f"
	e, o := x.entry, x.outcome(x.root)
	switch x.scoring.scorer {
	case DocScore:
		return x.step("Document's score is %.2f", e.score)
	case Hamming:
		return x.hamming()
	case DisMax:
		return x.clause(x.root, 1)
	case TFIDF:
		return x.normalized(o, "max frequency", e.maxFrequency)
	case TFIDFDocNorm:
		return x.normalized(o, "length", e.length)
	case BM25:
		return x.step(bm25+" / slop %d", o.score, e.score, max(o.spread, 1)).of(x.query())
	case BM25StdTanh:
		return x.step("Final Normalized BM25 : tanh(stretch factor 1/%.0f * Final BM25 %.2f)",
			x.scoring.tanhFactor, o.score*float64(e.score)).of(x.step(bm25, o.score, e.score).of(x.query()))
	}
	return x.step(bm25, o.score, e.score).of(x.query())
}

func (x *explainer) hamming() Explanation {
	score, _ := x.score(x.entry)
	if score == 0 {
		return x.step("Payloads provided to scorer vary in length")
	}
	return x.step("String length is %d. Bit count is %.0f. Result is (1 / count + 1) = %.2f",
		len(x.entry.payload), 1/score-1, score)
}

func (x *explainer) normalized(o outcome, name string, norm uint32) Explanation {
	switch {
	case x.entry.score == 0:
		return x.step("Document score is 0")
	case norm == 0:
		return x.step("Document %s is 0", name)
	}
	return x.step("Final TFIDF : words TFIDF %.2f * document score %.2f / norm %d / slop %d",
		o.score, x.entry.score, norm, max(o.spread, 1)).of(x.query())
}

// query explains the root, together with any KNN clause.
func (x *explainer) query() Explanation {
	switch q := x.request.Query; {
	case q.KNN == nil:
		return x.clause(x.root, 1)
	case q.Root.Kind == query.Everything:
		return x.filter(0, 1)
	}
	return x.group(x.root, 1).of(x.filter(0, 1), x.clause(x.root, 1))
}

// clause explains a clause that the entry matches.
func (x *explainer) clause(c clause, weight float64) Explanation {
	switch c := c.(type) {
	case *profiled:
		return x.clause(c.clause, weight)
	case *weighted:
		return x.clause(c.clause, weight*c.weight)
	case *optional:
		if x.outcome(c.child).matches {
			return x.clause(c.child, weight)
		}
	case *intersection:
		return x.children(c, c.children, weight)
	case *union:
		return x.children(c, c.children, weight)
	case *wordClause:
		return x.terms(c, x.words(c), c.key == "", weight)
	case *tagClause:
		return x.terms(c, x.tags(c), c.isPattern, weight)
	case everything:
		if x.scoring.scorer.isStandardBM25() {
			return x.term(x.scored("*", 1, 1), weight)
		}
	}
	return x.filter(x.outcome(c).score, weight)
}

// children explains an intersection or a union. As in Redis, a union stands for its child if no other one can match.
func (x *explainer) children(parent clause, children []clause, weight float64) Explanation {
	var matching []clause
	hasOthers := false
	for i := 0; i < len(children) && x.err == nil; i++ {
		if x.outcome(children[i]).matches {
			matching = append(matching, children[i])
		} else if documentsWith(children[i]) > 0 {
			hasOthers = true
		}
	}
	if len(matching) == 1 && !hasOthers {
		return x.clause(matching[0], weight)
	}
	sum := x.group(parent, weight)
	for i := 0; i < len(matching) && x.err == nil; i++ {
		sum.Operands = append(sum.Operands, x.clause(matching[i], 1))
	}
	return sum
}

// scoredTerm is a term of the entry.
type scoredTerm struct {
	text                     string
	frequency, rarity, score float64
}

func (x *explainer) scored(text string, frequency, rarity float64) scoredTerm {
	return scoredTerm{text, frequency, rarity, x.scoring.term(x.entry, frequency, rarity)}
}

func (x *explainer) words(c *wordClause) (terms []scoredTerm) {
	c.eachKey(x.search, x.entry, func(t *queryTerm, tokens []token) {
		if !c.evaluateTerm(x.search, x.entry, t, tokens, false).matches {
			return
		}
		frequency := 0.0
		for _, token := range tokens {
			frequency += x.textFields[token.textField()].frequency(t.isStem)
		}
		if x.def.NoFrequencies {
			frequency = 1
		}
		terms = append(terms, x.scored(textOf(t.key), frequency, t.rarity))
	})
	return terms
}

func (x *explainer) tags(c *tagClause) (terms []scoredTerm) {
	c.each(x.search, x.entry, func(t *queryTerm, _ []token) {
		terms = append(terms, x.scored(textOf(t.key), 1, t.rarity))
	})
	return terms
}

// terms explains a clause on words or tags. Only the best term of a pattern counts.
func (x *explainer) terms(c clause, terms []scoredTerm, isPattern bool, weight float64) Explanation {
	sortWithin(x.search, terms, func(a, b scoredTerm) int { return x.compareText(a.text, b.text) })
	switch {
	case len(terms) == 1 && !isPattern:
		return x.term(terms[0], weight)
	case len(terms) > 1 && isPattern:
		terms = []scoredTerm{slices.MaxFunc(terms, func(a, b scoredTerm) int { return cmp.Compare(a.score, b.score) })}
	}
	sum := x.group(c, weight)
	for i := 0; i < len(terms) && x.err == nil; i++ {
		sum.Operands = append(sum.Operands, x.term(terms[i], 1))
	}
	return sum
}

func (x *explainer) group(c clause, weight float64) Explanation {
	score := x.outcome(c).score
	switch x.scoring.scorer {
	case DisMax:
		return x.step("%.2f = Weight %.2f * children DISMAX %.2f", weight*score, weight, score)
	case TFIDF, TFIDFDocNorm:
		return x.step("(Weight %.2f * total children TFIDF %.2f)", weight, score)
	}
	return x.step("(Weight %.2f * children BM25 %.2f)", weight, score)
}

const (
	disMaxFormula = "DISMAX %.2f = Weight %.2f * Frequency %.0f"
	legacyFormula = "F %.0f / (F %.0f + k1 1.2 * (1 - b 0.5 + b 0.5 * Average Len %.2f)))"
)

// term explains scoring.term.
func (x *explainer) term(t scoredTerm, weight float64) Explanation {
	score, f, average := t.score*weight, t.frequency, x.scoring.averageLength
	switch x.scoring.scorer {
	case DisMax:
		return x.step(disMaxFormula, score, weight, f)
	case TFIDF, TFIDFDocNorm:
		return x.step("(TFIDF %.2f = Weight %.2f * TF %.0f * IDF %.2f)", score, weight, f, t.rarity)
	case BM25:
		return x.step("(%.2f = Weight %.2f * IDF %.2f * "+legacyFormula, score, weight, t.rarity, f, f, average)
	}
	return x.step("%s: (%.2f = Weight %.2f * IDF %.2f * (F %.2f * (k1 1.2 + 1)) / "+
		"(F %.2f + k1 1.2 * (1 - b 0.75 + b 0.75 * Doc Len %d / Average Doc Len %.2f)))",
		t.text, score, weight, t.rarity, f, f, x.entry.length, average)
}

// filter explains the score of a clause without terms, whose frequency is 0 or 1.
func (x *explainer) filter(score, weight float64) Explanation {
	switch scorer := x.scoring.scorer; {
	case scorer.isStandardBM25():
		return x.step("Irrelevant token -> score is 0")
	case scorer == DisMax:
		return x.step(disMaxFormula, score*weight, weight, score)
	case scorer != BM25:
		return x.step("(TFIDF %.2f = Weight %.2f * Frequency %.0f)", score*weight, weight, score)
	case score == 0:
		return x.step("Frequency 0 -> value 0")
	}
	return x.step("(%.2f = Weight %.2f * "+legacyFormula, score*weight, weight, 1.0, 1.0, x.scoring.averageLength)
}
