package suggestion

import (
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/completion"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/zeebo/xxh3"
)

// The format was determined from the DUMP payloads of RediSearch 8.0.2, and from the payloads that it accepts. It is
// the number of entries, followed by the text, the score and the payload of each. A string has one extra byte at its
// end, which is not always zero. Version 0 has no payloads.
const encodingVersion = 1

var rdbCodec = codec.Codec{
	Formats: []codec.Format{
		{Type: codec.TypeModule, Module: typeName, Version: codec.FirstWithModules, Read: readRDB},
	},
	TypeOf:    codec.Always(codec.TypeModule),
	Write:     writeRDB,
	WriteMore: writeEntries,
}

func writeRDB(_ *codec.Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) (out []byte, more bool) {
	dst = codec.AppendModuleID(dst, typeName, encodingVersion)
	return codec.AppendModuleNumber(dst, uint64(ks.Object(r).(*dictionary).trie.Len())), true
}

// writeEntries continues a dictionary. The cursor's position is the number of entries that have been written.
func writeEntries(e *codec.Encoder, dst []byte, c *codec.Cursor, end int) (out []byte, more bool) {
	var buffer []byte
	writeString := func(s string) {
		buffer = append(append(buffer[:0], s...), 0)
		dst = e.ModuleText(dst, buffer)
	}
	for entry := range c.Object.(*dictionary).trie.From(int(c.Pos)) {
		writeString(entry.Text)
		dst = binary.LittleEndian.AppendUint64(append(dst, codec.ModuleDouble), math.Float64bits(float64(entry.Score)))
		writeString(entry.Payload)
		c.Pos++
		if len(dst) >= end {
			return dst, true
		}
	}
	return append(dst, codec.ModuleEnd), false
}

// rdbReader reads one dictionary.
type rdbReader struct {
	*codec.Decoder
	// seen holds the hashes of the texts so far. The module writes duplicates, because it cuts a text at a zero byte.
	// They are skipped, because replacing an entry can take much longer than adding one.
	seen       map[xxh3.Uint128]struct{}
	text, part []byte
}

func readRDB(d *codec.Decoder) {
	if d.ModuleVersion > encodingVersion {
		d.FailModuleVersion()
		return
	}
	d.Open()
	d.Put(nil, nil)
	r := rdbReader{Decoder: d, seen: map[xxh3.Uint128]struct{}{}}
	for count := d.ModuleNumber(); count > 0 && d.Err() == nil; count-- {
		r.readEntry()
	}
	if d.Length() != codec.ModuleEnd {
		d.Fail("unexpected items after a suggestion dictionary")
	}
}

func (r *rdbReader) readEntry() {
	text := r.readString()
	if !completion.ValidText(text) {
		r.Fail("a suggestion is empty or too long")
		return
	}
	r.text = append(r.text[:0], text...)
	score := float32(r.ModuleDouble())
	if isNaN(score) {
		r.Fail("the score of the suggestion %q is not a number", r.text)
	}
	var payload []byte
	if r.ModuleVersion > 0 {
		payload = r.readString()
	}
	size, hash := len(r.text)+scoreBytes+len(payload), xxh3.Hash128(r.text)
	fits := r.Charge(size, size+len(r.text)+2*completion.NodeBytes)
	if _, isDuplicate := r.seen[hash]; fits && !isDuplicate {
		r.seen[hash], r.part = struct{}{}, appendPart(r.part[:0], score, payload)
		r.Put(r.text, r.part)
	}
}

// readString returns a string without its extra byte.
func (r *rdbReader) readString() []byte {
	s := r.ModuleText()
	return s[:max(len(s)-1, 0)]
}
