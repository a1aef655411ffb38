package index

import (
	"iter"
	"maps"
	"math"
	"slices"
	"sort"
	"unsafe"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/search/schema"
)

// termID identifies a term, which is a word, a stem, a phonetic code, a tag, or the absence of a field.
type termID = uint32

// namespace starts the key of a term in the dictionary, and is followed by its text.
type namespace string

const (
	words  namespace = "w"
	stems  namespace = "s"
	sounds namespace = "p" // phonetic codes
	// Synonym groups are only in statistics, because entries do not depend on them.
	synonymGroups namespace = "g"
)

func tagsOf(field int) namespace    { return namespace([]byte{'t', byte(field >> 8), byte(field)}) }
func absenceOf(field int) namespace { return namespace([]byte{'a', byte(field >> 8), byte(field)}) }

func (n namespace) key(text string) string { return string(n) + text }

func isFromText(key string) bool {
	return key[0] == words[0] || key[0] == stems[0] || key[0] == sounds[0]
}

// textOf returns the form in which clients see a term.
func textOf(key string) string {
	switch key[0] {
	case words[0]:
		return key[len(words):]
	case stems[0]:
		return "+" + key[len(stems):]
	case sounds[0]:
		return "<" + key[len(sounds):]
	case synonymGroups[0]:
		return "~" + key[len(synonymGroups):]
	}
	return key[len(tagsOf(0)):]
}

// token is one occurrence of a term. From the highest bits down, it has the term, its position in the document, and
// the TextNumber of its field. Only the terms of text have the last two. Positions start at 1.
type token uint64

const maxPosition = 1<<24 - 1

func newToken(term termID, position, textField int) token {
	return token(term)<<32 | token(position)<<8 | token(textField)
}

func (t token) term() termID               { return termID(t >> 32) }
func (t token) position() int32            { return int32(t >> 8 & maxPosition) }
func (t token) textField() uint8           { return uint8(t) }
func (t token) withTerm(term termID) token { return token(term)<<32 | t&math.MaxUint32 }

// number is a value of a NUMERIC field, or the geohash of a point.
type number struct {
	value float64
	field int
}

// entry is the indexed state of a document.
type entry struct {
	key     string
	tokens  []token  // sorted
	numbers []number // by field, and then in the order of the document
	texts   packedTexts
	// These count each word as often as the weight of its field says.
	length, maxFrequency uint32
	score                float32
	id                   ID
	*extras              // never nil
}

// extras holds what many entries do not have. They share noExtras.
type extras struct {
	expiry        int64         // of the key, or 0
	fieldExpiries map[int]int64 // by position in the schema
	payload       string
	shapes        []fieldShape // by field
}

var noExtras extras

func (e *extras) equal(other *extras) bool {
	return e.expiry == other.expiry && maps.Equal(e.fieldExpiries, other.fieldExpiries) &&
		e.payload == other.payload && slices.EqualFunc(e.shapes, other.shapes, fieldShape.equal)
}

// firstExpiry returns the earliest expiry of the key or a field, or 0.
func (e *extras) firstExpiry() int64 {
	first := e.expiry
	for _, expiry := range e.fieldExpiries {
		if first == 0 || expiry < first {
			first = expiry
		}
	}
	return first
}

func (e *extras) hasExpired(field int, now int64) bool {
	return e.fieldExpiries != nil && hasPassed(e.fieldExpiries[field], now)
}

func hasPassed(expiry, now int64) bool { return expiry != 0 && expiry <= now }

// occurrences returns the tokens of a term.
func (e *entry) occurrences(term termID) []token {
	const maxScanned = 24 // Up to this length, a scan is faster, because its branches are predictable.
	start, first := 0, newToken(term, 0, 0)
	if len(e.tokens) > maxScanned {
		start, _ = slices.BinarySearch(e.tokens, first)
	}
	for start < len(e.tokens) && e.tokens[start] < first {
		start++
	}
	return leading(e.tokens[start:], term)
}

// leading returns the tokens at the start of a list that have the term.
func leading(tokens []token, term termID) []token {
	n := 0
	for n < len(tokens) && tokens[n].term() == term {
		n++
	}
	return tokens[:n]
}

// distinctTerms yields each term with its tokens.
func (e *entry) distinctTerms() iter.Seq2[termID, []token] {
	return func(yield func(termID, []token) bool) {
		for rest := e.tokens; len(rest) > 0; {
			run := leading(rest, rest[0].term())
			if !yield(run[0].term(), run) {
				return
			}
			rest = rest[len(run):]
		}
	}
}

func (e *entry) numbersOf(field int) []number {
	start := sort.Search(len(e.numbers), func(i int) bool { return e.numbers[i].field >= field })
	end := sort.Search(len(e.numbers), func(i int) bool { return e.numbers[i].field > field })
	return e.numbers[start:end]
}

// column returns the sortable value of a field. That of a GEO field is its text.
func (e *entry) column(f *schema.Field) Value {
	if f.Type != schema.Numeric {
		if text, found := e.texts.find(f.Number); found {
			return Value{Kind: Text, Text: text}
		}
	}
	if numbers := e.numbersOf(f.Number); len(numbers) > 0 {
		return Value{Kind: Number, Number: numbers[0].value}
	}
	return Value{}
}

// prefetchColumn starts loading what column reads.
func (e *entry) prefetchColumn(f *schema.Field) {
	if f.Type == schema.Numeric {
		data.PrefetchSlice(e.numbers)
	} else {
		data.PrefetchLine(unsafe.StringData(string(e.texts)))
	}
}
