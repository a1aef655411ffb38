package document

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/troupedb/troupe/shard/data/geohash"
	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/data/jsonpath"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/search/scalar"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/shape"
)

// Values holds the values that a document has for a field of a schema. Only JSON can have more than one. Extract reuses
// its memory.
type Values struct {
	// Exists is false if the document lacks the field. A JSON null or an empty array exists, but has no values.
	Exists bool
	// Expiry is that of the field of a hash.
	Expiry int64

	Texts   [][]byte        // of a Text field, a Tag field before it is split, a Geo or a Shape field
	Numbers []float64       // of a Numeric field
	Points  []geohash.Point // of a Geo field
	Vectors [][]byte        // of a Vector field, as blobs of the right size
	Shape   *shape.Shape    // of a Shape field that is indexed

	matcher jsonpath.Matcher
}

// Limits on the values of one field in one document.
const (
	maxValues      = 1 << 16
	maxVectorBytes = 16 << 20
)

var errTooManyValues = errors.New("the field has too many values")

// invalid is the reason, in the words of RediSearch, for which a value cannot be indexed.
type invalid string

func (e invalid) Error() string { return string(e) }

func invalidf(format string, args ...any) error { return invalid(fmt.Sprintf(format, args...)) }

// FieldError means that a field has a value that cannot be indexed, which excludes the whole document.
type FieldError struct {
	Field  int // the position in the schema
	Reason error
}

func (e *FieldError) Error() string { return e.Reason.Error() }

// Extract replaces v with the values of a field. d must be of the index's type. The error is a *FieldError.
func (d Document) Extract(f *schema.Field, v *Values) (err error) {
	v.Exists, v.Expiry, v.Shape = false, 0, nil
	v.Texts, v.Numbers, v.Points, v.Vectors = v.Texts[:0], v.Numbers[:0], v.Points[:0], v.Vectors[:0]
	if d.form == json {
		err = d.extractJSON(f, v)
	} else if text, expiry, ok := d.get(f.Path.Bytes()); ok {
		v.Exists, v.Expiry = true, expiry
		err = d.extractText(f, v, text)
	}
	if err == nil && f.Type == schema.Shape && !f.NoIndex && len(v.Texts) > 0 {
		v.Shape, err = d.parseShape(v.Texts[0], f.System)
	}
	if err != nil {
		return &FieldError{f.Number, err}
	}
	return nil
}

func (d Document) extractText(f *schema.Field, v *Values, text []byte) error {
	if f.Type == schema.Numeric {
		if err := d.spendWithinLimit(len(text)); err != nil {
			return err
		}
	}
	return v.addText(f, text)
}

func (d Document) parseShape(text []byte, system shape.System) (*shape.Shape, error) {
	if err := d.spendWithinLimit(shape.ParseWork(text)); err != nil {
		return nil, err
	}
	s, err := shape.Parse(text, system)
	if err == nil {
		err = s.Validate(d.spendWithinLimit)
	}
	if err != nil {
		return nil, invalidf("Error indexing geoshape: %v", err)
	}
	return s, nil
}

var errTooMuchWork = errors.New("the document is too large to index: reading its fields takes too much work")

// spendWithinLimit limits the work for a document, because any number of fields can read the same large value.
func (d Document) spendWithinLimit(units int) error {
	total := d.spend(units)
	if total > maxPathWork {
		return errTooMuchWork
	}
	return nil
}

func (v *Values) addText(f *schema.Field, text []byte) error {
	switch f.Type {
	case schema.Numeric:
		x, ok := num.ParseFloat(text)
		if !ok {
			return invalidf("Invalid numeric value: '%.128s'", text)
		}
		v.Numbers = append(v.Numbers, x)
	case schema.Vector:
		if size := blobSize(f); len(text) != size {
			return invalidf("Could not add vector with blob size %d (expected size %d)", len(text), size)
		}
		v.Vectors = append(v.Vectors, text)
	case schema.Geo:
		point, err := scalar.ParsePoint(text)
		if err != nil {
			return err
		}
		v.Points, v.Texts = append(v.Points, point), append(v.Texts, text)
	default:
		v.Texts = append(v.Texts, text)
	}
	return nil
}

func blobSize(f *schema.Field) int { return f.Vector.Dim * f.Vector.Element.Size() }

func (d Document) extractJSON(f *schema.Field, v *Values) error {
	matches, err := d.find(&v.matcher, f.Path)
	defer v.matcher.Reset()
	v.Exists = len(matches) > 0
	if f.Type == schema.Shape && v.Exists && (len(matches) > 1 || matches[0].Kind() == jsondoc.Array) {
		return invalid("Invalid JSON type: Array type cannot represent GEOMETRY field")
	}
	if len(matches) == 1 && matches[0].Kind() == jsondoc.Array && f.Type != schema.Vector {
		err = d.spendWithinLimit(matches[0].Len())
		for c := matches[0].Children(); err == nil && c.Next(); {
			err = v.addElement(f, c.Value)
		}
		return err
	}
	if len(matches) == 1 {
		return v.addJSON(f, matches[0])
	}
	for i := 0; err == nil && i < len(matches); i++ {
		err = v.addElement(f, matches[i])
	}
	return err
}

// addElement adds one of several values.
func (v *Values) addElement(f *schema.Field, value jsondoc.Value) error {
	switch {
	case f.Type == schema.Vector || value.Kind() == jsondoc.Null:
	case f.Type == schema.Numeric && !value.IsNumber():
		return invalid("NUMERIC fields can only contain numeric or nulls")
	case f.Type != schema.Numeric && value.Kind() != jsondoc.String:
		return invalid("TEXT/TAG fields can only contain strings or nulls")
	}
	return v.addJSON(f, value)
}

func (v *Values) addJSON(f *schema.Field, value jsondoc.Value) error {
	switch kind := value.Kind(); {
	case len(v.Texts)+len(v.Numbers)+len(v.Vectors) == maxValues:
		return errTooManyValues
	case kind == jsondoc.Null:
	case kind == jsondoc.String && f.Type != schema.Numeric && f.Type != schema.Vector:
		return v.addText(f, value.Text())
	case kind == jsondoc.Bool && f.Type == schema.Tag:
		v.Texts = append(v.Texts, strconv.AppendBool(nil, value.Bool()))
	case value.IsNumber() && f.Type == schema.Numeric:
		v.Numbers = append(v.Numbers, value.Float())
	case kind == jsondoc.Array && f.Type == schema.Vector:
		return v.addVector(f, value)
	case kind == jsondoc.Object && f.Type == schema.Shape:
		return invalid("Invalid JSON type: a GEOSHAPE field needs a string in WKT")
	default:
		return wrongKind[kind]
	}
	return nil
}

var wrongKind = [...]invalid{
	jsondoc.Bool:    "Invalid JSON type: Boolean type can be represent only TAG field",
	jsondoc.Integer: "Invalid JSON type: Numeric type can represent only NUMERIC field",
	jsondoc.Float:   "Invalid JSON type: Numeric type can represent only NUMERIC field",
	jsondoc.String:  "Invalid JSON type: String type can represent only TEXT, TAG, GEO or GEOMETRY field",
	jsondoc.Object:  "Invalid JSON type: Object type can represent only GEOMETRY fields",
}

func (v *Values) addVector(f *schema.Field, array jsondoc.Value) error {
	switch {
	case array.Len() == 0:
		return invalid("Empty array for vector field on JSON document")
	case array.Len() != f.Vector.Dim:
		return invalidf("Invalid vector length. Expected %d, got %d", f.Vector.Dim, array.Len())
	case len(v.Vectors)*blobSize(f) >= maxVectorBytes:
		return errTooManyValues
	}
	blob := make([]byte, 0, blobSize(f))
	for i, c := 0, array.Children(); c.Next(); i++ {
		if !c.Value.IsNumber() || f.Vector.Element.IsInteger() && c.Value.Kind() != jsondoc.Integer {
			return invalidf("Invalid vector element at index %d", i)
		}
		blob = f.Vector.Element.Append(blob, c.Value.Float())
	}
	v.Vectors = append(v.Vectors, blob)
	return nil
}
