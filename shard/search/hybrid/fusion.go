package hybrid

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/data/vector"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/pipeline"
	"github.com/troupedb/troupe/shard/search/work"
)

// candidate is a document that at least one of the searches has found on its node.
type candidate struct {
	index.Hit // The coordinator knows only the key.
	// A higher score is better, and NaN stands for none. Until the fusion, that of a vector is its negated distance.
	scores [fused + 1]float64
	row    pipeline.Row
}

func newCandidate(hit index.Hit) *candidate {
	return &candidate{Hit: hit, scores: [...]float64{byText: math.NaN(), byVector: math.NaN(), fused: 0}}
}

func (c *candidate) has(score int) bool { return !math.IsNaN(c.scores[score]) }

// fusion combines the results of two searches.
type fusion struct {
	requests [searches]index.Request // Their limits are the lengths of the rankings.
	metric   vector.Metric
	// A linear fusion adds up weighted scores. The other one adds up 1 / (constant + rank); see Cormack, Clarke and
	// Büttcher, "Reciprocal rank fusion outperforms Condorcet and individual rank learning methods", 2009.
	isLinear bool
	weights  [searches]float64
	constant float64
}

// fuse sets the final scores, and returns the candidates that are in either ranking, the best first.
func (f *fusion) fuse(all []*candidate, budget *work.Budget) ([]*candidate, error) {
	for search := 0; search < searches && len(all) > 0; search++ {
		if err := sortBy(all, search, budget); err != nil {
			return nil, err
		}
		f.addRanking(all, search)
	}
	all = slices.DeleteFunc(all, func(c *candidate) bool { return !c.has(byText) && !c.has(byVector) })
	return all, sortBy(all, fused, budget)
}

// sortBy puts the highest score first, and the candidates without that score last.
func sortBy(all []*candidate, score int, budget *work.Budget) error {
	return work.Sort(budget, all, func(a, b *candidate) (order, cost int) {
		return cmp.Or(cmp.Compare(b.scores[score], a.scores[score]), strings.Compare(a.Key, b.Key)), 1
	})
}

// addRanking adds the share of one search to the fused scores. The candidates must be sorted for that search.
func (f *fusion) addRanking(all []*candidate, search int) {
	highest := all[0].scores[search]
	for i, c := range all {
		if i >= f.requests[search].Limit || !c.has(search) {
			c.scores[search] = math.NaN()
			continue
		}
		c.scores[search] = f.normalize(search, c.scores[search], highest)
		switch weight := f.weights[search]; {
		case !f.isLinear:
			c.scores[fused] += 1 / (f.constant + float64(i+1))
		case weight != 0: // The score may be infinite.
			c.scores[fused] += float64(weight * c.scores[search])
		}
	}
}

// normalize returns the score that clients see.
func (f *fusion) normalize(search int, score, highest float64) float64 {
	switch {
	case search == byVector:
		return similarity(f.metric, -score)
	case f.requests[search].Scorer == index.BM25StdNorm && highest > 0:
		return score / highest
	}
	return score
}

// similarity is between 0 and 1, except for the inner product of vectors that are not normalized.
func similarity(metric vector.Metric, distance float64) float64 {
	if metric == vector.L2 {
		return 1 / (1 + distance)
	}
	return 1 - float64(distance/2)
}
