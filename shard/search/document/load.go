package document

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/data/jsonpath"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/schema"
)

// Kind is the type of a Value.
type Kind byte

// The kinds of value.
const (
	Missing Kind = iota
	Null
	Number
	Text
)

// Value is a value that a query returns. A field of a hash is Text. In JSON, a boolean is the Number 0 or 1, and a
// container is its Text.
type Value struct {
	Kind   Kind
	Number float64
	Text   []byte
	// Matches, unless it is nil, is a JSON array of all values at the path. A reply shows it in place of the first one.
	Matches []byte
}

// Size returns the number of bytes that a reply needs for the text of v.
func (v Value) Size() int { return max(len(v.Text), len(v.Matches)) }

// AsNumber converts a Text that is a valid number, and returns any other value unchanged.
func (v Value) AsNumber() Value {
	if x, ok := num.ParseFloat(v.Text); ok {
		return Value{Kind: Number, Number: x, Matches: v.Matches}
	}
	return v
}

// Limits on reading a document, which happens under its shard's lock.
const (
	// MaxLoadBytes limits what a query loads from one document.
	MaxLoadBytes = 16 << 20
	// maxLoadedFields limits the fields of a hash that is loaded as a whole.
	maxLoadedFields = 1 << 16
	// maxPathWork limits the evaluation of paths; see Document.Work.
	maxPathWork = 1 << 21
)

// ErrTooLarge means that a query would load too much of one document.
const ErrTooLarge reply.Error = "ERR a matching document is too large to load. Request fewer of its fields."

// find returns the matches of a path in a JSON value.
func (d Document) find(m *jsonpath.Matcher, path *schema.Path) ([]jsondoc.Value, error) {
	allowed := maxPathWork - d.spend(1+len(path.Bytes())/bytesPerWork)
	parsed := path.JSON()
	if parsed == nil {
		return nil, nil
	}
	m.Work = allowed
	matches, err := m.Find(parsed, d.root)
	d.spend(allowed - m.Work)
	return matches, err
}

// Load returns the first value at the path. A field that has expired by now is Missing. The error is a reply.Error.
func (d Document) Load(path *schema.Path, now int64) (Value, error) {
	return d.LoadField(path, nil, now)
}

// LoadField is like Load for the path of f, which may be nil. As in RediSearch, a sortable field that has a single
// string or number has no Matches.
func (d Document) LoadField(path *schema.Path, f *schema.Field, now int64) (Value, error) {
	if d.form != json {
		value, expiry, ok := d.get(path.Bytes())
		if !ok || hasExpired(expiry, now) {
			return Value{}, nil
		}
		return textValue(value)
	}
	matches, err := d.find(&jsonpath.Matcher{}, path)
	switch {
	case err != nil:
		return Value{}, reply.FromError(err)
	case len(matches) == 0:
		return Value{}, nil
	case f != nil && f.Sortable && len(matches) == 1 && (matches[0].IsNumber() || matches[0].Kind() == jsondoc.String):
		return jsonValue(matches[0])
	}
	return d.valueOf(matches)
}

// valueOf converts the matches of a path. With AllMatches, the first value of an array is its first element, and an
// empty array is Missing unless there are further matches.
func (d Document) valueOf(matches []jsondoc.Value) (Value, error) {
	first := matches[0]
	switch {
	case !d.AllMatches:
		return jsonValue(first)
	case first.Kind() != jsondoc.Array:
	case first.Len() > 0:
		elements := first.Children()
		elements.Next()
		first = elements.Value
	case len(matches) == 1:
		return Value{}, nil
	}
	p := jsondoc.Printer{Buf: make([]byte, 0, min(2*matches[0].Size(), MaxLoadBytes)), Limit: MaxLoadBytes}
	p.List(matches)
	switch {
	case p.Exceeded():
		return Value{}, ErrTooLarge
	case len(matches) == 1 && matches[0].Kind() == jsondoc.Object: // This avoids printing a document twice.
		return Value{Kind: Text, Text: p.Buf[1 : len(p.Buf)-1], Matches: p.Buf}, nil
	}
	v, err := jsonValue(first)
	v.Matches = p.Buf
	return v, err
}

func hasExpired(expiry, now int64) bool { return expiry != 0 && expiry <= now }

func textValue(text []byte) (Value, error) {
	if len(text) > MaxLoadBytes {
		return Value{}, ErrTooLarge
	}
	return Value{Kind: Text, Text: text}, nil
}

func jsonValue(v jsondoc.Value) (Value, error) {
	switch v.Kind() {
	case jsondoc.Null:
		return Value{Kind: Null}, nil
	case jsondoc.Bool, jsondoc.Integer, jsondoc.Float:
		return Value{Kind: Number, Number: NumberOf(v)}, nil
	case jsondoc.String:
		return textValue(v.Text())
	}
	p := jsondoc.Printer{Buf: make([]byte, 0, min(2*v.Size(), MaxLoadBytes)), Limit: MaxLoadBytes}
	p.Value(v)
	return textValue(p.Buf)
}

// NumberOf converts a number or a boolean.
func NumberOf(v jsondoc.Value) float64 {
	switch {
	case v.IsNumber():
		return v.Float()
	case v.Bool():
		return 1
	}
	return 0
}

// Copy returns v as the value of an expression, which does not refer to the document.
func (v Value) Copy() (copied expr.Value) {
	switch v.Kind {
	case Null:
		copied = expr.Null()
	case Number:
		copied = expr.Number(v.Number)
	case Text:
		copied = expr.Text(string(v.Text))
	}
	return copied.WithMatches(string(v.Matches))
}

var rootName = []byte("$")

// Buffer holds the memory that LoadAll reuses between documents. Its zero value is ready for use, after which it must
// not be copied.
type Buffer struct {
	elements []element
	bytes    int                                          // of their fields and values
	visit    func(field, value []byte, expiry int64) bool // the method add, which is bound only once
}

type element struct {
	field, value []byte
	expiry       int64
}

func (b *Buffer) add(field, value []byte, expiry int64) bool {
	b.elements, b.bytes = append(b.elements, element{field, value, expiry}), b.bytes+len(field)+len(value)
	return len(b.elements) <= maxLoadedFields
}

// LoadAll calls f with each field of a hash that has not expired by now, or with a whole JSON value and the name "$".
// The fields of a large hash are sorted, because their stored order differs between nodes. The error is a reply.Error.
func (b *Buffer) LoadAll(d Document, now int64, f func(name []byte, v Value)) error {
	switch d.form {
	case json:
		v, err := d.valueOf([]jsondoc.Value{d.root})
		if v.Kind != Missing {
			f(rootName, v)
		}
		return err
	case table:
		return b.loadSorted(d.table, now, f)
	}
	d.packed().Each(func(field, value []byte, expiry int64) bool {
		if !hasExpired(expiry, now) {
			f(field, Value{Kind: Text, Text: value})
		}
		return true
	})
	return nil
}

func (b *Buffer) loadSorted(t Table, now int64, f func(name []byte, v Value)) error {
	const usualFields = 4
	if b.visit == nil {
		b.elements, b.visit = make([]element, 0, usualFields), b.add
	}
	b.elements, b.bytes = b.elements[:0], 0
	t.Each(b.visit)
	defer clear(b.elements) // They are views of the hash.
	if b.bytes > MaxLoadBytes || len(b.elements) > maxLoadedFields {
		return ErrTooLarge
	}
	slices.SortFunc(b.elements, func(x, y element) int { return bytes.Compare(x.field, y.field) })
	for _, e := range b.elements {
		if !hasExpired(e.expiry, now) {
			f(e.field, Value{Kind: Text, Text: e.value})
		}
	}
	return nil
}

// setting returns the value at the path of a document's language or score. As in RediSearch, an unusable one is
// ignored.
func (d Document) setting(path *schema.Path) (v Value) {
	if path != nil {
		v, _ = d.Load(path, 0)
	}
	return v
}

// Score returns the score of d in an index.
func (d Document) Score(def *schema.Index) float64 {
	v := d.setting(def.ScoreField)
	if v.Kind == Text && d.form != json {
		v = v.AsNumber()
	}
	if v.Kind != Number {
		return def.Score
	}
	return v.Number
}

// Language returns the language of d in an index, which is one of schema.Languages.
func (d Document) Language(def *schema.Index) string {
	if v := d.setting(def.LanguageField); v.Kind == Text {
		if language, err := schema.ParseLanguage(v.Text); err == nil {
			return language
		}
	}
	return def.Language
}
