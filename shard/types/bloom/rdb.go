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

func readRDB(d *codec.Decoder) (val []byte) {
	count, layers := d.ModuleNumber(), filter.ReadNumber[uint32](d)
	flags, expansion := filter.ReadNumber[uint32](d), filter.ReadNumber[uint32](d)
	val = appendChainHeader(nil, count, layers, flags, expansion)
	for range min(layers, maxLayers) {
		s := shape{
			capacity: d.ModuleNumber(), errorRate: d.ModuleDouble(), hashes: filter.ReadNumber[uint32](d),
			bitsPerItem: d.ModuleDouble(), bits: d.ModuleNumber(), exponent: filter.ReadNumber[uint8](d),
		}
		at := len(val)
		val = bytevalue.Append(d, append(val, make([]byte, layerHeaderBytes)...), d.ModuleText())
		if d.Err() != nil || uint64(len(val)-at) != s.size() {
			return nil
		}
		s.writeTo(val[at:])
		le.PutUint64(val[at+layerCount:], d.ModuleNumber())
	}
	return val
}
