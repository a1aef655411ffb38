package hash

import (
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

func readTemplateListpack(d *codec.Decoder) {
	t := d.IncludedTemplate()
	_, values := readValueListpack(d) // The ID has a meaning only in the server that wrote the value.
	addPackedValues(d, t, values)
}

func readTemplateListpackRef(d *codec.Decoder) {
	id, values := readValueListpack(d)
	t := d.TemplateByID(id)
	d.TemplateUse = codec.TemplateUse{Template: t, Type: rdbTemplateListpack}
	addPackedValues(d, t, values)
}

func readTemplateArray(d *codec.Decoder) { readValues(d, d.IncludedTemplate()) }

func readTemplateArrayRef(d *codec.Decoder) {
	start := d.Offset()
	t := d.TemplateByID(d.Length())
	d.TemplateUse = codec.TemplateUse{Template: t, Type: rdbTemplateArray, IDBytes: d.Offset() - start}
	readValues(d, t)
}

// readValueListpack reads a listpack that holds the ID of a template and then the values.
func readValueListpack(d *codec.Decoder) (id uint64, values *codec.Sequence) {
	values = codec.NewSequence(codec.Listpack, d.Text())
	first, _ := values.Next()
	n, ok := num.ParseInt(first)
	if !ok {
		d.Fail("a hash does not begin with the ID of its template")
	}
	return uint64(n), values
}

func addPackedValues(d *codec.Decoder, t *codec.Template, values *codec.Sequence) {
	for _, field := range t.Fields {
		if value, ok := values.Require(); ok {
			d.Add(field, value)
		}
	}
	if !values.Complete() || values.Remaining() > 0 {
		d.Fail("the values of a hash do not match its template")
	}
}

func readValues(d *codec.Decoder, t *codec.Template) {
	for _, field := range t.Fields {
		d.Add(field, d.Text())
	}
}
