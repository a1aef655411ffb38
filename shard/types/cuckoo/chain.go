package cuckoo

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"sort"

	"github.com/troupedb/troupe/shard/data/murmur"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/filter"
)

// chain is a whole filter: a header and then its tables, from the oldest to the newest. A table is an array of buckets,
// and a bucket is an array of one-byte slots. The header is little-endian, and equals the first chunk of CF.SCANDUMP.
type chain []byte

// The offsets of the fields in the header.
const (
	headerItems      = 0  // uint64
	headerBuckets    = 8  // uint64: the number of buckets in the first table, a power of two
	headerDeletions  = 16 // uint64: the number of deletions since the last compaction
	headerTables     = 24 // uint64
	headerBucketSize = 32 // uint16: the number of slots in a bucket
	headerIterations = 34 // uint16: the number of fingerprints that an insertion may displace
	headerExpansion  = 36 // uint16: the ratio between the sizes of consecutive tables, a power of two or 0
	headerBytes      = 38
)

// maxTables is the same as in RedisBloom.
const maxTables = 1<<16 - 1

var le = binary.LittleEndian

func (ch chain) items() uint64     { return le.Uint64(ch[headerItems:]) }
func (ch chain) buckets() uint64   { return le.Uint64(ch[headerBuckets:]) }
func (ch chain) deletions() uint64 { return le.Uint64(ch[headerDeletions:]) }
func (ch chain) tableCount() int   { return int(le.Uint64(ch[headerTables:])) }
func (ch chain) bucketSize() int   { return int(le.Uint16(ch[headerBucketSize:])) }
func (ch chain) iterations() int   { return int(le.Uint16(ch[headerIterations:])) }
func (ch chain) expansion() int    { return int(le.Uint16(ch[headerExpansion:])) }

// table is the place of a table in its chain.
type table struct {
	offset, buckets, bucketSize int
}

func (t table) size() int { return t.buckets * t.bucketSize }
func (t table) end() int  { return t.offset + t.size() }

// bucket returns the offset in the chain of the bucket for a hash.
func (t table) bucket(hash uint64) int { return t.offset + int(hash)&(t.buckets-1)*t.bucketSize }

// table returns table i. It exists only if i is below tableCount, which i must not exceed.
func (ch chain) table(i int) table {
	t := table{offset: headerBytes, buckets: int(ch.buckets()), bucketSize: ch.bucketSize()}
	if ch.expansion() <= 1 {
		t.offset += i * t.size()
		return t
	}
	factor := 1 << (i * bits.TrailingZeros(uint(ch.expansion())))
	t.offset += t.size() * (factor - 1) / (ch.expansion() - 1) // the sum of a geometric series
	t.buckets *= factor
	return t
}

// empty is the content of an unused slot. No fingerprint has this value.
const empty = 0

// entry is the fingerprint of an item, and the hash that selects one of its two buckets in each table.
type entry struct {
	hash        uint64
	fingerprint byte
}

func entryOf(item []byte) entry {
	hash := murmur.Hash64A(item, 0)
	return entry{hash, byte(hash%255 + 1)}
}

// otherHash selects the other bucket. It needs only the fingerprint, so an entry can move without its item.
func (x entry) otherHash() uint64 { return x.hash ^ uint64(x.fingerprint)*0x5bd1e995 }

// findIn returns the offset of the first slot with the given content in the bucket for a hash, or 0 if there is none.
func (ch chain) findIn(t table, hash uint64, content byte) int {
	at := t.bucket(hash)
	if i := bytes.IndexByte(ch[at:at+t.bucketSize], content); i >= 0 {
		return at + i
	}
	return 0
}

// probesPerTable is the number of buckets that an entry has in each table.
const probesPerTable = 2

// find is like findIn for both buckets of an entry in table i.
func (ch chain) find(i int, x entry, content byte, work *filter.Work) int {
	*work -= probesPerTable
	t := ch.table(i)
	if at := ch.findIn(t, x.hash, content); at != 0 {
		return at
	}
	return ch.findIn(t, x.otherHash(), content)
}

// findNewest is like find for all tables, starting with the newest.
func (ch chain) findNewest(x entry, content byte, work *filter.Work) (at int) {
	for i := ch.tableCount() - 1; i >= 0 && at == 0; i-- {
		at = ch.find(i, x, content, work)
	}
	return at
}

func (ch chain) contains(x entry, work *filter.Work) bool {
	return ch.findNewest(x, x.fingerprint, work) != 0
}

// locate returns the range of the chain that extends from a position of CF.SCANDUMP to the end of its table. The range
// is empty if there is no such position.
func (ch chain) locate(position int64) (from, to int) {
	if position < 1 || position > int64(len(ch)-headerBytes) {
		return 0, 0
	}
	from = headerBytes + int(position) - 1
	i := sort.Search(ch.tableCount(), func(i int) bool { return ch.table(i).end() > from })
	return from, ch.table(i).end()
}

// validSize checks the header and returns the length of the chain that it describes.
func (ch chain) validSize() (size int, ok bool) {
	if len(ch) < headerBytes {
		return 0, false
	}
	tables, expansion := ch.tableCount(), uint(ch.expansion())
	switch {
	case tables < 1, tables > maxTables, tables > 1 && expansion == 0,
		bits.OnesCount64(ch.buckets()) != 1, bits.OnesCount(expansion) > 1,
		ch.bucketSize() < 1, ch.bucketSize() > filter.MaxBucketSize, ch.iterations() < 1,
		float64(ch.buckets())*math.Pow(float64(expansion), float64(tables-1)) > keyspace.MaxByteValue:
		return 0, false
	}
	return ch.table(tables - 1).end(), true
}

func valid(val []byte) bool {
	size, ok := chain(val).validSize()
	return ok && size == len(val)
}

// InitialHeader returns the chunk from which CF.LOADCHUNK creates the filter val as it was before its first item.
func InitialHeader(val []byte) []byte {
	header := slices.Clone(val[:headerBytes])
	le.PutUint64(header[headerItems:], 0)
	le.PutUint64(header[headerDeletions:], 0)
	le.PutUint64(header[headerTables:], 1)
	return header
}
