// Package schema describes a search index: which keys it covers, and which of their fields it indexes. It parses the
// arguments of FT.CREATE, which are also the form in which a definition is stored.
package schema

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/shape"
)

// Limits on a definition.
const (
	MaxFields     = 1024
	MaxTextFields = 128
	MaxPrefixes   = 1024
	MaxStopWords  = 1024
	// MaxBytes limits the total size of the arguments.
	MaxBytes = 1 << 20
)

// Index is the definition of an index. Once it has its ID, it is immutable and safe for concurrent use.
type Index struct {
	// ID distinguishes the index from earlier ones with the same name. Parse leaves it 0.
	ID       uint64
	Name     string
	OnJSON   bool
	Prefixes []string // never empty; the prefix "" covers all keys
	Filter   Filter
	Fields   []Field

	// Language and Score apply to documents that do not have their own. Language is one of Languages.
	Language string
	Score    float64
	// These paths lead to a document's own language, score and payload. Each is nil if it was not given.
	LanguageField, ScoreField, PayloadField *Path
	// StopWords is nil for the default list. Otherwise it is sorted, in lower case, and may be empty.
	StopWords []string

	NoOffsets, NoHighlight, NoFields, NoFrequencies bool
	// HasMaxTextFields lets Alter exceed narrowTextFields.
	HasMaxTextFields bool
	// HasSkipInitialScan only makes FT.DROPINDEX refuse DD. The older keys are indexed anyway, because a replica could
	// not reproduce an index without them.
	HasSkipInitialScan bool

	byName map[string]int
}

// Covers reports whether the key has one of the index's prefixes.
func (x *Index) Covers(key []byte) bool {
	for _, prefix := range x.Prefixes {
		if len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix {
			return true
		}
	}
	return false
}

// Field returns the field with the given name, or nil. Names are case-sensitive.
func (x *Index) Field(name string) *Field {
	i, ok := x.byName[name]
	if !ok {
		return nil
	}
	return &x.Fields[i]
}

// KeyType returns HASH or JSON.
func (x *Index) KeyType() string {
	if x.OnJSON {
		return "JSON"
	}
	return "HASH"
}

// Type is the type of a field.
type Type byte

// The types of field.
const (
	Text Type = iota
	Tag
	Numeric
	Geo
	Vector
	Shape
)

var typeNames = []string{Text: "TEXT", Tag: "TAG", Numeric: "NUMERIC", Geo: "GEO", Vector: "VECTOR", Shape: "GEOSHAPE"}

// String returns the keyword for t.
func (t Type) String() string { return typeNames[t] }

// Field is one attribute of an index.
type Field struct {
	Name   string // by which queries refer to the field
	Path   *Path
	Type   Type
	Number int // the position in Index.Fields

	Sortable bool
	// Unnormalized means that the sortable value keeps its case. Its keyword is UNF.
	Unnormalized                      bool
	NoIndex, IndexMissing, IndexEmpty bool
	// WithSuffixTrie only affects FT.INFO.
	WithSuffixTrie bool

	// These apply to a Text field.
	TextNumber int // the position among the Text fields, which is below MaxTextFields
	Weight     float64
	NoStem     bool
	Phonetic   string // the matcher, such as dm:en, or ""

	// These apply to a Tag field.
	Separator     byte // 0 if values are not split
	CaseSensitive bool

	System shape.System // of a Shape field
	Vector VectorOptions
}

// DefaultLanguage is the language of an index that names none.
const DefaultLanguage = "english"

// Languages lists the languages that have a stemmer.
var Languages = strings.Fields(`arabic danish dutch english finnish french german hungarian irish italian norwegian
	portuguese romanian russian spanish swedish tamil turkish`)

// unsupportedLanguages lists the other languages of RediSearch.
var unsupportedLanguages = strings.Fields(`armenian basque catalan chinese greek hindi indonesian lithuanian nepali
	serbian yiddish`)

// ErrLanguage means that RediSearch does not know a language either.
const ErrLanguage reply.Error = "Invalid language"

// ParseLanguage returns the element of Languages that equals name, ignoring case.
func ParseLanguage(name []byte) (string, error) {
	if i := find(Languages, name); i >= 0 {
		return Languages[i], nil
	}
	if i := find(unsupportedLanguages, name); i >= 0 {
		return "", option.Unsupported("LANGUAGE " + unsupportedLanguages[i])
	}
	return "", ErrLanguage
}

// find returns the position of the keyword that equals arg, or -1.
func find(keywords []string, arg []byte) int {
	return slices.IndexFunc(keywords, func(keyword string) bool { return option.Is(arg, keyword) })
}
