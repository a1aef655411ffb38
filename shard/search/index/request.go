package index

import (
	"math"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/troupedb/troupe/shard/search/lexicon"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/schema"
)

// ID identifies an entry of an index. IDs are dense, and that of a removed entry is reused.
type ID = uint32

// None is the ID of no entry.
const None ID = math.MaxUint32

// View is the part of an index that a query may see. Its entries must stay in the index while the query runs.
type View struct {
	Entries *roaring.Bitmap // read-only
	Length  uint64          // the sum of the entries' lengths
	Now     int64           // the time for expiry, in Unix milliseconds
	// Expansions, if not nil, saves Match from scanning the dictionary again after Statistics.
	Expansions *Expansions
}

// Request describes a search. Several goroutines may use it at once.
type Request struct {
	Query    *query.Query
	Verbatim bool // Terms are not expanded.
	Expander Expander
	Synonyms lexicon.Synonyms
	Language string // in lower case, or empty for the index's default
	// MinAffix is the size in bytes of the shortest prefix, suffix or infix that matches, or 0 for the default.
	MinAffix int
	// Slop limits the number of words between the terms of an intersection, if HasSlop is set.
	Slop       int
	HasSlop    bool
	InOrder    bool
	InFields   []int               // restricts words to the fields at these positions of the schema, unless it is nil
	InKeys     map[string]struct{} // restricts the matches to these keys, unless it is nil
	Scorer     Scorer
	TanhFactor int    // for BM25StdTanh, or 0 for the default
	Payload    []byte // for Hamming
	Order      Order
	Limit      int // the most hits to return, or All
	// OnlyIDs asks for Result.IDs instead of hits, which take much more memory. Limit must be All, and the order ByKey
	// or Unordered.
	OnlyIDs bool
	// WithDetails asks for Result.Details, which keeps the compiled query in memory.
	WithDetails bool
	// TagsOf, unless it is nil, asks for nothing but Result.Tags, which lists the tags of the matches in this field.
	TagsOf *schema.Field
}

// All is the Limit of a request for every match.
const All = math.MaxInt

// Order is the order of hits. Ties are broken by ascending key, and hits without the value come last.
type Order struct {
	By Criterion
	// Position is that of the field in the schema for ByColumn, and that of the clause in Query.Yields for ByDistance.
	Position   int
	Descending bool // for ByColumn and ByDistance
}

// Criterion is what hits are sorted by.
type Criterion uint8

// These are the criteria.
const (
	ByScore  Criterion = iota // the highest first
	ByColumn                  // of a field for which HasColumn is true
	ByDistance
	ByKey
	Unordered // the cheapest order, which depends on the history of the index
)

// Result is the outcome of a search.
type Result struct {
	Total   int // the number of matches
	Hits    []Hit
	IDs     []ID     // see Request.OnlyIDs
	Tags    []string // sorted; see Request.TagsOf
	Details Details
	// Profile is nil unless the budget has a profile.
	Profile *ClauseProfile
}

// Hit is an entry that matches a query.
type Hit struct {
	ID    ID
	Key   string
	Score float64
	// Distances holds the distance for each vector clause in Query.Yields, or NaN if the entry does not match it.
	Distances []float64
}

// Value is the content of a column for one entry.
type Value struct {
	Kind   ValueKind
	Number float64
	Text   string
}

// ValueKind tells which member of a Value is set.
type ValueKind uint8

// These are the kinds of value.
const (
	Absent ValueKind = iota
	Number
	Text
)

// Size describes all entries of an index, for FT.INFO. The numbers of bytes are estimates.
type Size struct {
	Entries  int
	Terms    int // distinct words and stems
	Postings int // pairs of an entry and one of its terms, tags, numbers or points
	Unlinked int // values of vector fields that are not in their graphs yet
	Vectors  int
	// Positions counts the occurrences of words.
	Positions                                                                 int
	EntryBytes, TermBytes, PostingBytes, ColumnBytes, VectorBytes, ShapeBytes int
}

// Bytes returns the memory of the whole index.
func (s Size) Bytes() int {
	return s.EntryBytes + s.TermBytes + s.PostingBytes + s.ColumnBytes + s.VectorBytes + s.ShapeBytes
}
