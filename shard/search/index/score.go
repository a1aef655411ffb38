package index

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
