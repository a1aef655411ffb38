package json

import (
	"math"
	"unicode/utf8"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// RedisJSON stores a document as the value of a module that consists of one string. Troupe writes text, which more
// servers can read, unless that would lose the format of an array.
const (
	textVersion = 3 // is written by Valkey, and by Redis up to 8.6
	cborVersion = 4 // is written by Redis 8.8

	// rdbVersion is the first RDB version with values of modules in their present form.
	rdbVersion = 8
)

var rdbCodec = codec.Codec{
	Formats: []codec.Format{{Type: codec.TypeModule, Module: typeName, Version: rdbVersion, Read: readRDB}},
	TypeOf:  codec.Always(codec.TypeModule),
	Write:   writeRDB,
}

func writeRDB(e *codec.Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) (out []byte, more bool) {
	root, _ := documentOf(ks, r)
	if root.HasNarrowArray() {
		dst = e.ModuleText(codec.AppendModuleID(dst, typeName, cborVersion), jsondoc.AppendCBOR(nil, root))
	} else {
		p := jsondoc.Printer{Buf: make([]byte, 0, 2*root.Size()), Limit: math.MaxInt}
		p.Value(root)
		dst = e.ModuleText(codec.AppendModuleID(dst, typeName, textVersion), p.Buf)
	}
	return append(dst, codec.ModuleEnd), false
}

func readRDB(d *codec.Decoder) {
	if d.ModuleVersion != textVersion && d.ModuleVersion != cborVersion {
		d.FailModuleVersion()
		return
	}
	encoded := d.ModuleText()
	if !d.CheckFits(len(encoded)) {
		return
	}
	document, err := decode(encoded, d.ModuleVersion)
	switch {
	case err != nil:
		d.Fail("invalid JSON document: %v", err)
	case d.Length() != codec.ModuleEnd:
		d.Fail("unexpected items after a JSON document")
	case !d.Charge(len(document), len(document)):
	case len(document) <= d.Config.JSONMaxPacked:
		d.Ops = d.AppendPacked(d.Ops, Kind, document)
	default:
		pages := jsondoc.Pages{PageBytes: pageBytes(d.Config)}
		pages.Commit(document)
		d.Open()
		for id, page := range pages.From(0) {
			d.Put(appendPartName(nil, id), page)
		}
	}
}

func decode(encoded []byte, version int) (document []byte, err error) {
	var b jsondoc.Builder
	switch {
	case version == cborVersion:
		err = b.ParseCBOR(encoded)
	case utf8.Valid(encoded):
		err = b.Parse(encoded, jsondoc.Mixed)
	default:
		err = errNotUTF8
	}
	if len(b.Buf) > jsondoc.MaxBytes {
		return nil, jsondoc.ErrTooLarge
	}
	return b.Buf, err
}
