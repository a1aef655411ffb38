package codec

import "bytes"

// Since RDB version 15, hashes can share the names of their fields in a template. A file defines each template once and
// refers to it by its ID, whereas a DUMP payload includes it. The layout is that of redis/redis#15364.

// The encodings of a template that is included in a value.
const (
	templateListpack = 0
	templateStrings  = 1 // the number of fields, and their names
)

const (
	// maxTemplateBytes limits the memory for the templates of a file, including that of the current value.
	maxTemplateBytes = 1 << 30
	// fieldOverhead and templateOverhead are the estimated bytes of memory for a field and a template, without names.
	fieldOverhead    = 32
	templateOverhead = 64
)

// Template holds the names of a hash's fields, in the order of its values.
type Template struct {
	Fields [][]byte
	bytes  int
}

// TemplateUse says how to make a value that refers to a template independent of its file: change its type to Type, and
// replace its first IDBytes bytes with the encoded Template.
type TemplateUse struct {
	Template *Template // nil if the value refers to none
	Type     byte
	IDBytes  int64
}

// Append appends the template in a form that Decoder.IncludedTemplate reads. A nil template appends nothing.
func (t *Template) Append(dst []byte) []byte {
	if t == nil {
		return dst
	}
	dst = AppendLength(append(dst, templateStrings), uint64(len(t.Fields)))
	for _, field := range t.Fields {
		dst = append(AppendLength(dst, uint64(len(field))), field...)
	}
	return dst
}

// DefineTemplate reads an ID and a template, to which later values can refer.
func (d *Decoder) DefineTemplate() {
	id, t := d.Length(), &Template{}
	d.readFields(t)
	if d.templates[id] != nil || len(t.Fields) == 0 {
		d.Fail("hash template %d is empty or defined twice", id)
	}
	if d.templates == nil {
		d.templates = map[uint64]*Template{}
	}
	d.templates[id], d.templateBytes = t, d.templateBytes+t.bytes+templateOverhead
	d.ResetBudget()
}

// TemplateByID returns a template that the file has defined. If there is none, it fails and returns an empty one.
func (d *Decoder) TemplateByID(id uint64) *Template {
	if t := d.templates[id]; t != nil {
		return t
	}
	d.Fail("unknown hash template %d", id)
	return &Template{}
}

// IncludedTemplate reads a template that is part of the current value.
func (d *Decoder) IncludedTemplate() *Template {
	t := &Template{}
	switch encoding := d.Length(); encoding {
	case templateListpack:
		d.Tuples(Listpack, d.Text(), func(field []byte, _ *Sequence) { d.addField(t, field) })
	case templateStrings:
		d.readFields(t)
	default:
		d.Fail("unknown encoding %d of a hash template", encoding)
	}
	return t
}

func (d *Decoder) readFields(t *Template) {
	for n := d.Length(); n > 0 && d.err == nil; n-- {
		d.addField(t, d.Text())
	}
}

func (d *Decoder) addField(t *Template, field []byte) {
	size := len(field) + fieldOverhead
	t.bytes += size
	if d.templateBytes+t.bytes > maxTemplateBytes {
		d.Fail("the hash templates need more than %d MiB", maxTemplateBytes>>20)
	}
	if d.Charge(size, 0) && d.CheckFits(d.templateBytes+t.bytes) {
		t.Fields = append(t.Fields, bytes.Clone(field))
	}
}
