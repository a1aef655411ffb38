package index

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data/geohash"
	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/text"
)

// These limits on one document bound the time of Analyze, Add and Remove, which cannot be interrupted.
const (
	// MaxTextBytes limits the total size of the texts, the tags and the payload.
	MaxTextBytes = 4 << 20
	// MaxTokens limits the occurrences of words and stems.
	MaxTokens = 1 << 19
	// MaxValues limits the distinct words, stems and tags, together with the numbers and points. It also limits the
	// number of strings, in which each tag of a list counts.
	MaxValues = 1 << 16
)

var errTooLarge = fmt.Errorf("the document is too large to index: the limits are %d bytes of text, %d words and "+
	"%d distinct values", MaxTextBytes, MaxTokens, MaxValues)

// valueGap is the distance between the last word of one element of a JSON array and the first word of the next.
const valueGap = 100

// The limits keep positions within their bits.
const _ uint = maxPosition - (MaxTokens + MaxValues*valueGap)

// Record is an analyzed document that is not in an index. It is immutable.
type Record struct {
	entry            // whose tokens are unsorted, and have indexes of terms instead of IDs
	terms   []string // distinct keys of the dictionary
	vectors recordVectors
}

// Key returns the name of the document.
func (r *Record) Key() string { return r.key }

// analyzer builds a Record.
type analyzer struct {
	*Record
	def      *schema.Index
	stemmer  text.Stemmer
	rare     extras
	indexes  map[string]termID // of the elements of terms
	states   []termState       // for the elements of terms
	buffer   []byte
	sortable []sortableText

	soundByWord                  map[termID]string
	position, textBytes, strings int
}

type termState struct {
	frequency uint32
	isStemmed bool
	stem      termID // the word itself if it is its own stem
}

// usualTerms is the initial capacity of an analyzer.
const usualTerms = 16

// Analyze extracts and tokenizes the fields of a document. The record retains nothing of doc. An error means
// that the document cannot be indexed. If doc.Work is set, it must point to 0, and receives the work of both Analyze
// and Index.Add. The record is nil if the index's filter rejects the document.
func Analyze(def *schema.Index, key string, doc document.Document) (*Record, error) {
	if doc.Work == nil {
		doc.Work = new(int) // All fields share one limit.
	}
	passes, err := doc.Passes(&def.Filter, key)
	if !passes {
		return nil, err
	}
	return analyze(def, key, doc)
}

func analyze(def *schema.Index, key string, doc document.Document) (*Record, error) {
	a := analyzer{
		Record: &Record{terms: make([]string, 0, usualTerms)}, def: def, stemmer: text.StemmerFor(doc.Language(def)),
		indexes: make(map[string]termID, usualTerms), states: make([]termState, 0, usualTerms),
	}
	a.entry = entry{key: key, score: float32(doc.Score(def)), tokens: make([]token, 0, usualTerms), extras: &noExtras}
	a.rare.expiry = doc.Expiry
	defer func() { *doc.Work += a.work() }()
	var values document.Values
	for i := range def.Fields {
		if err := doc.Extract(&def.Fields[i], &values); err != nil {
			return nil, err
		}
		if err := a.vectors.add(&def.Fields[i], values.Vectors); err != nil {
			return nil, &document.FieldError{Field: i, Reason: err}
		}
		a.addField(&def.Fields[i], &values)
		if a.isTooLarge() {
			return nil, &document.FieldError{Field: i, Reason: errTooLarge}
		}
	}
	if err := a.addPayload(doc); err != nil {
		return nil, err
	}
	a.texts = packTexts(a.sortable)
	if !a.rare.equal(&noExtras) {
		a.extras = new(a.rare)
	}
	return a.Record, nil
}

// work estimates the work of indexing the values that have been extracted, in the units of a work.Budget.
func (a *analyzer) work() int {
	const perDocument, perToken, perValue, textBytesPerUnit, vectorBytesPerUnit = 32, 4, 10, 8, 32
	textBytes := len(a.key) + min(a.textBytes, MaxTextBytes) + len(a.rare.payload)
	return perDocument + a.strings + perToken*len(a.tokens) + perValue*(len(a.terms)+len(a.numbers)) +
		textBytes/textBytesPerUnit + a.vectors.blobBytes/vectorBytesPerUnit + phoneticWork*len(a.soundByWord)
}

func (a *analyzer) isTooLarge() bool {
	return a.textBytes > MaxTextBytes || len(a.tokens) > MaxTokens || len(a.terms)+len(a.numbers) > MaxValues ||
		a.strings > MaxValues
}

func (a *analyzer) addPayload(doc document.Document) error {
	if a.def.PayloadField == nil {
		return nil
	}
	payload, err := doc.Load(a.def.PayloadField, 0)
	if a.textBytes+len(payload.Text) > MaxTextBytes {
		return errTooLarge
	}
	a.rare.payload = string(payload.Text)
	return err
}

func (a *analyzer) addField(f *schema.Field, v *document.Values) {
	if f.NoIndex && !HasColumn(f) {
		return
	}
	a.strings += len(v.Texts)
	for _, value := range v.Texts {
		a.textBytes += len(value)
	}
	if a.isTooLarge() {
		return
	}
	a.addColumns(f, v)
	switch {
	case f.NoIndex:
	case !v.Exists && f.IndexMissing:
		a.addOnce(absenceOf(f.Number), "")
	case f.Type == schema.Text:
		a.addTexts(f, v.Texts)
	case f.Type == schema.Tag:
		for _, value := range v.Texts {
			a.addTags(f, value)
		}
	}
}

// addColumns adds what an entry stores about a field apart from its terms.
func (a *analyzer) addColumns(f *schema.Field, v *document.Values) {
	if v.Expiry != 0 {
		if a.rare.fieldExpiries == nil {
			a.rare.fieldExpiries = map[int]int64{}
		}
		a.rare.fieldExpiries[f.Number] = v.Expiry
	}
	a.numbers = slices.Grow(a.numbers, len(v.Numbers)+len(v.Points))
	for _, value := range v.Numbers {
		a.numbers = append(a.numbers, number{value, f.Number})
	}
	for _, point := range v.Points {
		a.numbers = append(a.numbers, number{geohash.Encode(point), f.Number})
	}
	if v.Shape != nil {
		a.rare.shapes = append(a.rare.shapes, fieldShape{*v.Shape, f.Number})
	}
	if f.Sortable && len(v.Texts) > 0 {
		value := string(v.Texts[0])
		if !f.Unnormalized && f.Type != schema.Shape {
			value = text.Fold(value)
		}
		a.sortable = append(a.sortable, sortableText{f.Number, value})
	}
}

// intern returns the index of the term whose key is in the buffer.
func (a *analyzer) intern() (term termID, isNew bool) {
	term, found := a.indexes[string(a.buffer)]
	if !found {
		term = termID(len(a.terms))
		a.terms, a.states = append(a.terms, string(a.buffer)), append(a.states, termState{})
		a.indexes[a.terms[term]] = term
	}
	return term, !found
}

func (a *analyzer) setKey(n namespace, s string) { a.buffer = append(append(a.buffer[:0], n...), s...) }

// addOnce adds a term that has neither positions nor a frequency.
func (a *analyzer) addOnce(n namespace, s string) {
	a.setKey(n, s)
	term, isNew := a.intern()
	if isNew {
		a.tokens = append(a.tokens, newToken(term, 0, 0))
	}
}

func (a *analyzer) addTags(f *schema.Field, list []byte) {
	for more := true; more && !a.isTooLarge(); {
		tag := list
		more = false
		if f.Separator != 0 {
			tag, list, more = bytes.Cut(list, []byte{f.Separator})
			a.strings++
			tag = bytes.Trim(tag, " \t\n\v\f\r")
		}
		if len(tag) > 0 || f.IndexEmpty {
			a.addOnce(tagsOf(f.Number), normalizeTag(f, string(tag)))
		}
	}
}

func normalizeTag(f *schema.Field, tag string) string {
	if f.CaseSensitive {
		return tag
	}
	return text.Lower(tag)
}

func (a *analyzer) addTexts(f *schema.Field, values [][]byte) {
	for i, rest := range values {
		if i > 0 {
			a.position += valueGap - 1
		}
		a.setKey(words, "")
		if len(rest) == 0 && f.IndexEmpty {
			a.addWord(f)
		} else if len(rest) == 0 {
			a.position++
		}
		for len(rest) > 0 && !a.isTooLarge() {
			a.setKey(words, "")
			a.buffer, rest = text.AppendWord(a.buffer, rest)
			if word := a.buffer[len(words):]; len(word) > 0 && !text.IsStopWord(a.def.StopWords, word) {
				a.addWord(f)
			}
		}
	}
}

// minStemmedBytes is the size of the shortest word of a document that is stemmed. It does not apply to queries.
const minStemmedBytes = 4

// addWord adds the word whose key is in the buffer, its stem if that differs, and its sound in a phonetic field.
func (a *analyzer) addWord(f *schema.Field) {
	word, _ := a.intern()
	a.position++
	a.length = saturatingSum(a.length, wordFrequency(f))
	a.addToken(word, f, wordFrequency(f))
	if f.Phonetic != "" {
		a.addSound(word, f)
	}
	if f.NoStem || len(a.terms[word])-len(words) < minStemmedBytes {
		return
	}
	stem := a.stemOf(word)
	if stem != word {
		a.addToken(stem, f, stemFrequency(f))
	}
}

// minPhoneticBytes is like minStemmedBytes for phonetic codes.
const minPhoneticBytes = 3

// phoneticWork is the work of computing a phonetic code.
const phoneticWork = 40

func (a *analyzer) addSound(word termID, f *schema.Field) {
	if a.soundByWord == nil {
		a.soundByWord = map[termID]string{}
	}
	code, found := a.soundByWord[word]
	if whole := a.terms[word][len(words):]; !found && len(whole) >= minPhoneticBytes {
		code = text.PhoneticCode(whole)
		a.soundByWord[word] = code
	}
	if code != "" {
		a.setKey(sounds, code)
		sound, _ := a.intern()
		a.addToken(sound, f, wordFrequency(f))
	}
}

func (a *analyzer) addToken(term termID, f *schema.Field, frequency uint32) {
	a.tokens = append(a.tokens, newToken(term, a.position, f.TextNumber))
	state := &a.states[term]
	state.frequency = saturatingSum(state.frequency, frequency)
	a.maxFrequency = max(a.maxFrequency, state.frequency)
}

func (a *analyzer) stemOf(word termID) termID {
	if a.states[word].isStemmed {
		return a.states[word].stem
	}
	term, whole := word, a.terms[word][len(words):]
	if stem := a.stemmer.Stem(whole); stem != whole {
		a.setKey(stems, stem)
		term, _ = a.intern()
	}
	a.states[word].isStemmed, a.states[word].stem = true, term
	return term
}

// stemWeight is the weight of a stem, relative to that of its word.
const stemWeight = 0.2

// wordFrequency and stemFrequency return how often one occurrence in a field counts.
func wordFrequency(f *schema.Field) uint32 { return frequencyOf(f.Weight) }
func stemFrequency(f *schema.Field) uint32 { return frequencyOf(f.Weight * stemWeight) }

func frequencyOf(weight float64) uint32 { return uint32(min(max(weight, 1), math.MaxUint32)) }

func saturatingSum(a, b uint32) uint32 { return a + min(b, math.MaxUint32-a) }
