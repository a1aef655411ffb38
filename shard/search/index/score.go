package index

import (
	"cmp"
	"math"
	"math/bits"

	"github.com/troupedb/troupe/shard/data/num"
)

// Scorer is a function that ranks matches.
type Scorer uint8

// These are the scorers. The default is BM25Std.
const (
	BM25Std Scorer = iota
	BM25StdTanh
	BM25StdNorm // scores like BM25Std; the caller divides by the highest score of all nodes
	BM25
	TFIDF
	TFIDFDocNorm
	DisMax
	DocScore
	Hamming
	Unscored // leaves all scores zero, and needs no statistics
)

var scorerNames = map[string]Scorer{
	"BM25STD": BM25Std, "BM25STD.TANH": BM25StdTanh, "BM25STD.NORM": BM25StdNorm, "BM25": BM25, "TFIDF": TFIDF,
	"TFIDF.DOCNORM": TFIDFDocNorm, "DISMAX": DisMax, "DOCSCORE": DocScore, "HAMMING": Hamming,
}

// ScorerNamed returns the scorer that an argument of SCORER names. Names are case-sensitive.
func ScorerNamed(name string) (s Scorer, ok bool) {
	s, ok = scorerNames[name]
	return s, ok
}

// usesStatistics reports whether the scores depend on other documents.
func (s Scorer) usesStatistics() bool { return s <= TFIDFDocNorm }

func (s Scorer) isStandardBM25() bool { return s <= BM25StdNorm }

// These are the parameters of BM25. Redis has them in single precision.
const (
	saturation         = float64(float32(1.2)) // k1
	saturationPlusOne  = float64(float32(2.2))
	lengthWeight       = 0.75 // b
	legacyLengthWeight = 0.5
	DefaultTanhFactor  = 4
)

// scoring computes the scores of one request. It rounds each product explicitly before adding to it, because some
// processors would fuse the two operations, and equal documents must tie across nodes.
type scoring struct {
	scorer        Scorer
	usesSpread    bool
	stats         Statistics
	averageLength float64
	tanhFactor    float64
	payload       []byte
}

func newScoring(req *Request, stats Statistics) scoring {
	return scoring{
		scorer: req.Scorer, stats: stats, payload: req.Payload,
		usesSpread:    req.Scorer.usesStatistics() && !req.Scorer.isStandardBM25(),
		averageLength: float64(stats.Length) / float64(max(stats.Documents, 1)),
		tanhFactor:    float64(cmp.Or(req.TanhFactor, DefaultTanhFactor)),
	}
}

// rarity returns the inverse document frequency of a term. The statistics can be a little older than the view, and
// lack the term.
func (sc *scoring) rarity(key string) float64 {
	if !sc.scorer.usesStatistics() {
		return 1
	}
	return sc.stats.rarity(key, sc.scorer)
}

func (s *Statistics) rarity(key string, scorer Scorer) float64 {
	having := max(float64(s.frequencies[key]), 1)
	all := max(float64(s.Documents), having)
	if scorer.isStandardBM25() {
		return num.Log(float64(1 + float32(all-having+0.5)/float32(having+0.5)))
	}
	return math.Logb(1 + (all+1)/having)
}

// term returns the score of a term that occurs in an entry.
func (sc *scoring) term(e *entry, frequency, rarity float64) float64 {
	switch {
	case sc.scorer.isStandardBM25():
		relativeLength := lengthWeight
		if sc.averageLength > 0 {
			relativeLength = lengthWeight * float64(e.length) / sc.averageLength
		}
		norm := 1 - lengthWeight + relativeLength
		return rarity * frequency * saturationPlusOne / (frequency + float64(saturation*norm))
	case sc.scorer == BM25:
		norm := 1 - legacyLengthWeight + float64(legacyLengthWeight*sc.averageLength)
		return rarity * frequency / (frequency + float64(saturation*norm))
	}
	return rarity * frequency
}

// filter returns the score of a clause on numbers or points.
func (sc *scoring) filter(e *entry) float64 {
	if sc.scorer.isStandardBM25() {
		return 0
	}
	return sc.term(e, 1, 1)
}

// either returns the score of a union of two clauses that match.
func (sc *scoring) either(a, b float64) float64 {
	if sc.scorer == DisMax {
		return max(a, b)
	}
	return a + b
}

// total returns the score of an entry, given the outcome of the whole query.
func (sc *scoring) total(e *entry, o outcome) float64 {
	score, spread := o.score*float64(e.score), float64(max(o.spread, 1))
	switch sc.scorer {
	case BM25StdTanh:
		score = math.Tanh(score / sc.tanhFactor)
	case BM25:
		score /= spread
	case TFIDF:
		score = normalize(score, e.maxFrequency) / spread
	case TFIDFDocNorm:
		score = normalize(score, e.length) / spread
	case DisMax:
		score = o.score
	case DocScore:
		score = float64(e.score)
	case Hamming:
		score = hammingScore(e.payload, sc.payload)
	}
	if sc.scorer == Unscored || math.IsNaN(score) { // Weights can overflow, and then be multiplied by 0.
		return 0
	}
	return score
}

func normalize(score float64, norm uint32) float64 {
	if norm == 0 {
		return 0
	}
	return score / float64(norm)
}

func hammingScore(a string, b []byte) float64 {
	if len(a) == 0 || len(a) != len(b) {
		return 0
	}
	distance := 0
	for i := range b {
		distance += bits.OnesCount8(a[i] ^ b[i])
	}
	return 1 / float64(distance+1)
}
