package cuckoo

import (
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/filter"
)

// These are the 64-bit and the 16-bit fields of the header, in the order in which an RDB value has them.
var (
	wideFields   = [...]int{headerTables, headerBuckets, headerItems, headerDeletions}
	narrowFields = [...]int{headerBucketSize, headerIterations, headerExpansion}
)

func writeRDB(w *bytevalue.Writer, val []byte) {
	for _, offset := range wideFields {
		w.Number(le.Uint64(val[offset:]))
	}
	for _, offset := range narrowFields {
		w.Number(uint64(le.Uint16(val[offset:])))
	}
	for i := range chain(val).tableCount() {
		t := chain(val).table(i)
		w.Number(uint64(t.buckets))
		w.Text(val[t.offset:t.end()])
	}
}

func readRDB(d *codec.Decoder) bool {
	ch := make(chain, headerBytes)
	for _, offset := range wideFields {
		le.PutUint64(ch[offset:], d.ModuleNumber())
	}
	for _, offset := range narrowFields {
		le.PutUint16(ch[offset:], filter.ReadNumber[uint16](d))
	}
	if _, ok := ch.validSize(); !ok {
		return false
	}
	d.PutBytes(0, ch)
	for i := range ch.tableCount() {
		t := ch.table(i)
		buckets, end := d.ModuleNumber(), d.CopyModuleText(t.offset)
		if buckets != uint64(t.buckets) || end != t.end() {
			return false
		}
	}
	return true
}
