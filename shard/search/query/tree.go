// Package query parses the query language of FT.SEARCH, FT.AGGREGATE and FT.HYBRID, in dialects 1 to 4. The parser
// resolves fields and parameters and removes stop words, so a syntax tree is valid for one schema. A tree is immutable.
package query

import (
	"github.com/troupedb/troupe/shard/data/geohash"
	"github.com/troupedb/troupe/shard/search/shape"
)

// Options are the parts of a command that affect the parsing of its query.
type Options struct {
	Dialect     int // 1 to 4; the later ones have the syntax of dialect 2
	Params      map[string][]byte
	NoStopWords bool
}

// Query is a parsed query.
type Query struct {
	// Root selects the documents. With KNN, it selects those among which the nearest are found.
	Root *Node
	KNN  *Vector
	// Yields lists the vector clauses whose distances have a name, including KNN.
	Yields []*Vector
}

// Kind is the type of a Node.
type Kind uint8

// The comments give the syntax of each kind, and the members of Node that it uses.
const (
	Nothing      Kind = iota // a query without anything but stop words
	Everything               // *
	Intersection             // a b: Children, Slop, InOrder
	Phrase                   // "a b": Children
	Union                    // a | b: Children
	Not                      // -a: one child
	Optional                 // ~a: one child
	Term                     // a: Text, Verbatim
	Prefix                   // a*: Text
	Suffix                   // *a: Text
	Infix                    // *a*: Text
	Wildcard                 // w'a?b*': Text, with its escapes
	Fuzzy                    // %a%: Text, Edits
	Tags                     // @f:{a | b*}: Field, and Children of the kinds from Term to Wildcard
	Numbers                  // @f:[1 (2]: Field, Min, Max
	Circle                   // @f:[lon lat radius unit]: Field, Center, Meters, and the unit in Text
	VectorRange              // @f:[VECTOR_RANGE radius $blob]: Field, Vector
	Missing                  // ismissing(@f): Field
	Shape                    // @f:[WITHIN $wkt]: Field, Relation, Shape, Text
)

// Node is a clause of a query. A field is identified by its position in the schema.
type Node struct {
	Kind     Kind
	Verbatim bool // The term is not expanded.
	InOrder  bool
	// HasPhonetic is set if the node has the attribute $phonetic, and NoPhonetic if that is false. It applies to a
	// Term.
	HasPhonetic, NoPhonetic bool

	Edits    uint8 // the largest Levenshtein distance
	IsJoined bool  // The query gave the tag as several words.
	OpenMin  bool  // The query gave the number before Min, and excluded it.
	OpenMax  bool  // likewise
	Relation shape.Relation
	Slop     int // the most words between the children, or AnySlop
	Weight   float64
	Children []*Node
	// TextFields restricts the words in and below the node to these fields, unless it is nil.
	TextFields []int
	Field      int
	Text       string  // in its original case
	Min, Max   float64 // inclusive
	Center     geohash.Point
	Meters     float64
	Vector     *Vector
	// AllowsEmpty lets a fuzzy term match the empty text, which dialect 1 does not know.
	AllowsEmpty bool
	Shape       *shape.Shape // not yet validated, because that can take long
}

// AnySlop allows any number of words between the children of an intersection.
const AnySlop = -1

// NewNode returns a node with the default attributes.
func NewNode(kind Kind, children ...*Node) *Node {
	return &Node{Kind: kind, Slop: AnySlop, Weight: 1, Children: children}
}

// Vector is a KNN or VECTOR_RANGE clause. An option that the query does not give is zero.
type Vector struct {
	Field   int
	Blob    []byte
	K       int     // for KNN
	Radius  float64 // for VECTOR_RANGE
	Alias   string  // the name of the distance, which for KNN defaults to __FIELD_score
	EF      int
	Epsilon float64
	Policy  Policy

	// These fields are only for display.
	Parameter string // the name of Blob
	Options   []Attribute
}

// Policy is the value of HYBRID_POLICY, which chooses how KNN applies its filter.
type Policy uint8

// These are the policies.
const (
	AutomaticPolicy Policy = iota
	BruteForce
	Batches
)
