package document

import (
	"bytes"
	"math"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/data/jsonpath"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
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
}

// AsNumber converts a Text that is a valid number, and returns any other value unchanged.
func (v Value) AsNumber() Value {
	if x, ok := num.ParseFloat(v.Text); ok {
		return Value{Kind: Number, Number: x}
	}
	return v
}

// AppendNumber appends x as the search commands print it: as an integer, or else with 12 significant digits.
func AppendNumber(dst []byte, x float64) []byte {
	switch {
	case math.IsInf(x, 0), math.IsNaN(x):
		return num.AppendDouble(dst, x)
	case x == math.Trunc(x) && x >= math.MinInt64 && x < math.MaxInt64:
		return num.AppendInt(dst, int64(x))
	}
	return strconv.AppendFloat(dst, x, 'g', 12, 64)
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
	}
	return jsonValue(matches[0])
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
	case jsondoc.Bool:
		if v.Bool() {
			return Value{Kind: Number, Number: 1}, nil
		}
		return Value{Kind: Number}, nil
	case jsondoc.Integer, jsondoc.Float:
		return Value{Kind: Number, Number: v.Float()}, nil
	case jsondoc.String:
		return textValue(v.Text())
	}
	p := jsondoc.Printer{Buf: make([]byte, 0, min(2*v.Size(), MaxLoadBytes)), Limit: MaxLoadBytes}
	p.Value(v)
	return textValue(p.Buf)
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
		v, err := jsonValue(d.root)
		if err == nil {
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
