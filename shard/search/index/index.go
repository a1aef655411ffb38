package index

import (
	"hash/fnv"
	"slices"

	"github.com/tidwall/btree"

	"github.com/troupedb/troupe/shard/search/nearest"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/shape"
)

// Index holds the entries of one definition.
type Index struct {
	def                      *schema.Index
	textFields               []textField // by TextNumber
	allFields, stemmedFields fieldSet
	phoneticFields           fieldSet

	entries    table[entry]
	terms      table[term]
	dictionary btree.Map[string, termID]
	termByHash map[uint32]termID    // a shortcut for the dictionary, which can lack terms whose hashes have collided
	numbers    []numberTree         // by position in the schema, for NUMERIC and GEO fields
	shapes     map[int]*shape.Index // by position in the schema
	expiries   numberTree           // the first expiry of each entry that has one
	vectors    []vectorField
	links      int // counts the calls of ApplyLink
	size       Size
}

type term struct {
	key string
	postings
}

// New returns an empty index.
func New(def *schema.Index) *Index {
	x := &Index{def: def, numbers: make([]numberTree, len(def.Fields)), expiries: newNumberTree()}
	x.termByHash, x.shapes = map[uint32]termID{}, map[int]*shape.Index{}
	for i := range def.Fields {
		switch def.Fields[i].Type {
		case schema.Text:
			x.addTextField(&def.Fields[i])
		case schema.Shape:
			x.shapes[i] = shape.NewIndex()
		case schema.Numeric, schema.Geo:
			x.numbers[i] = newNumberTree()
		case schema.Vector:
			x.vectors = append(x.vectors, vectorField{nearest.New(vectorConfig(&def.Fields[i])), i})
		}
	}
	return x
}

func (x *Index) addTextField(f *schema.Field) {
	x.textFields = append(x.textFields, textField{f.Number, float64(wordFrequency(f)), float64(stemFrequency(f))})
	x.allFields.add(f.TextNumber)
	if f.Phonetic != "" {
		x.phoneticFields.add(f.TextNumber)
	}
	if !f.NoStem {
		x.stemmedFields.add(f.TextNumber)
	}
}

// Add adds an entry. previous is None or an earlier entry of the same document. That entry stays in the index, and the
// new entry shares its unchanged vectors.
func (x *Index) Add(r *Record, previous ID) ID {
	id := x.entries.add(r.entry)
	terms := make([]termID, 0, usualTerms)
	for _, key := range r.terms {
		terms = append(terms, x.addPosting(key, id))
	}
	e := x.entries.at(id)
	e.id, e.tokens = id, r.sortedTokens(terms)
	for _, n := range e.numbers {
		x.numbers[n.field].Set(numberItem{n.value, id})
	}
	for _, s := range e.shapes {
		x.shapes[s.field].Add(id, &s.Shape)
	}
	if expiry := e.firstExpiry(); expiry != 0 {
		x.expiries.Set(numberItem{float64(expiry), id})
	}
	for i, f := range x.vectors {
		f.Add(id, r.vectors.fields[i], previous)
	}
	x.size.countEntry(e, 1)
	return id
}

// hashTerm needs no secret seed, because a collision only costs a search of the dictionary.
func hashTerm(key string) uint32 {
	h := fnv.New32a()
	h.Write([]byte(key))
	return h.Sum32()
}

// findTerm avoids the dictionary if it can, because most comparisons in that tree miss the cache.
func (x *Index) findTerm(key string) (t termID, found bool) {
	t, found = x.termByHash[hashTerm(key)]
	if found && x.terms.at(t).key == key {
		return t, true
	}
	return x.dictionary.Get(key)
}

func (x *Index) addPosting(key string, id ID) termID {
	t, found := x.findTerm(key)
	if !found {
		t = x.terms.add(term{key: key})
		x.dictionary.Set(key, t)
		x.termByHash[hashTerm(key)] = t
		x.size.countTerm(key, 1)
	}
	x.terms.at(t).add(id)
	return t
}

// sortedTokens returns the tokens of the record's entry, given the ID of each of its terms.
func (r *Record) sortedTokens(terms []termID) []token {
	tokens := make([]token, len(r.tokens))
	for i, t := range r.tokens {
		tokens[i] = t.withTerm(terms[t.term()])
	}
	slices.Sort(tokens)
	return tokens
}

// Remove removes an entry, which must not be in the view of a running query.
func (x *Index) Remove(id ID) {
	e := x.entries.at(id)
	for t := range e.distinctTerms() {
		x.removePosting(t, id)
	}
	for _, n := range e.numbers {
		x.numbers[n.field].Delete(numberItem{n.value, id})
	}
	for _, s := range e.shapes {
		x.shapes[s.field].Remove(id, &s.Shape)
	}
	if expiry := e.firstExpiry(); expiry != 0 {
		x.expiries.Delete(numberItem{float64(expiry), id})
	}
	for _, f := range x.vectors {
		f.Remove(id)
	}
	x.size.countEntry(e, -1)
	x.entries.remove(id)
}

func (x *Index) removePosting(t termID, id ID) {
	term := x.terms.at(t)
	term.remove(id)
	if term.isEmpty() {
		x.dictionary.Delete(term.key)
		delete(x.termByHash, hashTerm(term.key))
		x.size.countTerm(term.key, -1)
		x.terms.remove(t)
	}
}

// Equal reports whether adding the record would make a copy of the entry.
func (x *Index) Equal(id ID, r *Record) bool {
	e := x.entries.at(id)
	if e.key != r.key || e.score != r.score || len(e.tokens) != len(r.tokens) || !slices.Equal(e.numbers, r.numbers) ||
		e.texts != r.texts || !e.extras.equal(r.extras) || !x.hasVectors(id, r) {
		return false
	}
	terms := make([]termID, 0, usualTerms)
	for _, key := range r.terms {
		t, found := x.findTerm(key)
		if !found || len(e.occurrences(t)) == 0 {
			return false
		}
		terms = append(terms, t)
	}
	return slices.Equal(e.tokens, r.sortedTokens(terms))
}

// Key returns the name of an entry's document.
func (x *Index) Key(id ID) string { return x.entries.at(id).key }

// Length returns the weighted number of words in an entry.
func (x *Index) Length(id ID) uint64 { return uint64(x.entries.at(id).length) }

// Size describes all entries.
func (x *Index) Size() Size {
	size := x.size
	for _, f := range x.vectors {
		size.VectorBytes += f.MemBytes()
		size.Vectors += f.Len()
		size.Unlinked += f.Unlinked()
	}
	return size
}

// HasColumn reports whether entries store the value of a field.
func HasColumn(f *schema.Field) bool { return f.Sortable || f.Type == schema.Numeric }

// Column returns the first value of a field for which HasColumn is true, unless it has expired by now.
func (x *Index) Column(id ID, field int, now int64) Value {
	e := x.entries.at(id)
	if e.hasExpired(field, now) {
		return Value{}
	}
	return e.column(&x.def.Fields[field])
}
