package topk

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/data/heavykeeper"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/types/bytevalue"
)

// RedisBloom saves the parameters, the table, the heap as an array of C structs, and each entry's name with a zero byte
// at its end. These are the offsets in the struct, whose other bytes are a pointer and padding.
const (
	fingerprintAt = 0
	lengthAt      = 4
	countAt       = 16
	structBytes   = 24
)

var le = binary.LittleEndian

// RedisBloom takes a single zero byte to mean that an entry is unused, so the empty name needs a second one.
var noName, emptyName = []byte{0}, []byte{0, 0}

func writeRDB(w *bytevalue.Writer, val []byte) {
	s := heavykeeper.Open(val)
	w.Number(uint64(s.K))
	w.Number(uint64(s.Width))
	w.Number(uint64(s.Depth))
	w.Double(s.Decay)
	w.Text(s.Table())
	w.Text(encodeHeap(&s))
	for i := range int(s.K) {
		switch item, used := s.Item(i); {
		case !used:
			w.Text(noName)
		case len(item.Name) == 0:
			w.Text(emptyName)
		default:
			w.Text(s.TerminatedName(i))
		}
	}
}

func encodeHeap(s *heavykeeper.Sketch) []byte {
	heap := make([]byte, s.K*structBytes)
	for i := range int(s.K) {
		item, _ := s.Item(i)
		entry := heap[i*structBytes:]
		le.PutUint32(entry[fingerprintAt:], item.Fingerprint)
		le.PutUint32(entry[lengthAt:], uint32(len(item.Name)))
		le.PutUint32(entry[countAt:], item.Count)
	}
	return heap
}

func readRDB(d *codec.Decoder) []byte {
	k, width, depth := d.ModuleNumber(), d.ModuleNumber(), d.ModuleNumber()
	p := heavykeeper.Params{K: uint32(k), Width: uint32(width), Depth: uint32(depth), Decay: d.ModuleDouble()}
	size, ok := p.Size()
	if !ok || max(k, width, depth) > math.MaxUint32 {
		d.Fail("a top-k list cannot have k %d, the width %d, the depth %d and the decay %g", k, width, depth, p.Decay)
		return nil
	}
	val := bytevalue.Append(d, p.Header(), d.ModuleText())
	heap := d.ModuleText()
	if len(val) != heavykeeper.HeaderBytes+p.TableBytes() || len(heap) != int(k)*structBytes {
		d.Fail("the size of a top-k list does not match its parameters")
		return nil
	}
	return readItems(d, bytevalue.Append(d, val, make([]byte, size-len(val))), bytes.Clone(heap))
}

// readItems reads the name of each entry in heap, and adds the items to the sketch in val. A name can be shorter than
// its entry says, because RedisBloom saves it only up to its first zero byte.
func readItems(d *codec.Decoder, val, heap []byte) []byte {
	for i := range len(heap) / structBytes {
		name, terminated := bytes.CutSuffix(d.ModuleText(), noName)
		if !terminated || !d.CheckFits(len(val)+len(name)) {
			d.Fail("invalid name in a top-k list")
			return nil
		}
		entry := heap[i*structBytes:]
		item := heavykeeper.Item{
			Name:        name[:min(len(name), int(le.Uint32(entry[lengthAt:])))],
			Fingerprint: le.Uint32(entry[fingerprintAt:]),
			Count:       le.Uint32(entry[countAt:]),
		}
		if len(name) > 0 || item.Fingerprint != 0 {
			val = heavykeeper.AppendItem(val, i, item)
		}
		if len(val) > bytevalue.MaxBuffered {
			return nil
		}
	}
	return val
}
