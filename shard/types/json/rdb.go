package json

import (
	"unicode/utf8"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// RedisJSON stores a document as the value of a module that consists of one string. Troupe writes text, which more
// servers can read, unless that would lose the format of an array or be too long.
const (
	textVersion = 3 // is written by Valkey, and by Redis up to 8.6
	cborVersion = 4 // is written by Redis 8.8

	// Text can have six times the size of its document, so it is written only up to maxTextBytes. CBOR has at most
	// twice that size, so a document within maxDocumentBytes can always be read again.
	maxTextBytes     = 128 << 20
	maxDocumentBytes = jsondoc.MaxBytes / 2
)

var rdbCodec = codec.Codec{
	Formats: []codec.Format{
		{Type: codec.TypeModule, Module: typeName, Version: codec.FirstWithModules, Read: readRDB},
	},
	TypeOf: codec.Always(codec.TypeModule),
	Write:  writeRDB,
}

func writeRDB(e *codec.Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) (out []byte, more bool) {
	root, _ := documentOf(ks, r)
	encoded, version := encode(root)
	return append(e.ModuleText(codec.AppendModuleID(dst, typeName, version), encoded), codec.ModuleEnd), false
}

func encode(root jsondoc.Value) (encoded []byte, version int) {
	p := jsondoc.Printer{Buf: make([]byte, 0, root.Size()+root.Size()/2), Limit: maxTextBytes}
	if root.Size() <= maxTextBytes && !root.HasNarrowArray() {
		p.Value(root)
		if !p.Exceeded() {
			return p.Buf, textVersion
		}
	}
	return jsondoc.AppendCBOR(p.Buf[:0], root), cborVersion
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
	case !needsPages(d.Config, document, false):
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
	// A paged document within maxDocumentBytes can be somewhat larger when it is packed.
	if len(b.Buf) > jsondoc.MaxBytes ||
		len(b.Buf) > maxDocumentBytes && len(jsondoc.AppendCBOR(nil, jsondoc.Root(b.Buf))) > jsondoc.MaxBytes {
		return nil, jsondoc.ErrTooLarge
	}
	return b.Buf, err
}
