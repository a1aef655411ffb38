package bloom

import (
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/filter"
)

func writeRDB(w *bytevalue.Writer, val []byte) {
	ch := chain(val)
	w.Number(ch.count())
	w.Number(uint64(ch.layerCount()))
	w.Number(uint64(ch.flags()))
	w.Number(uint64(ch.expansion()))
	for _, l := range ch.layers() {
		w.Number(l.capacity())
		w.Double(l.errorRate())
		w.Number(uint64(l.hashes()))
		w.Double(l.bitsPerItem())
		w.Number(l.bits())
		w.Number(uint64(l[layerExponent]))
		w.Text(l.table())
		w.Number(l.count())
	}
}

func readRDB(d *codec.Decoder) bool {
	count, layers := d.ModuleNumber(), filter.ReadNumber[uint32](d)
	flags, expansion := filter.ReadNumber[uint32](d), filter.ReadNumber[uint32](d)
	headers, at := appendChainHeader(nil, count, layers, flags, expansion), chainHeaderBytes
	d.PutBytes(0, headers)
	for range min(layers, maxLayers) {
		s := shape{
			capacity: d.ModuleNumber(), errorRate: d.ModuleDouble(), hashes: filter.ReadNumber[uint32](d),
			bitsPerItem: d.ModuleDouble(), bits: d.ModuleNumber(), exponent: filter.ReadNumber[uint8](d),
		}
		header := make(layer, layerHeaderBytes)
		s.writeTo(header)
		d.PutBytes(at, header)
		end := d.CopyModuleText(at + layerHeaderBytes)
		if d.Err() != nil || uint64(end-at) != s.size() {
			return false
		}
		le.PutUint64(header[layerCount:], d.ModuleNumber())
		d.PutBytes(at, header) // The count follows the table in the input.
		headers, at = append(headers, header...), end
	}
	_, ok := chain(headers).validSize(false)
	return ok
}
