package changelog

import (
	"encoding/binary"
	"iter"

	"github.com/troupedb/troupe/actors/topology"
)

// Filter chooses the records that one replica receives. It omits those that have no part for a shard that it carries. A
// Filter is not safe for concurrent use.
//
// Invariant I7: the filter carries every shard of which the replica has any data, so no copy has gaps. A replica gains
// a shard only from a record that the filter has passed or from a snapshot (see Carry), and the filter stops carrying a
// shard only at the ReplicaRemoved record with which the replica frees it.
type Filter struct {
	Member            topology.MemberNumber // the replica
	selected, carried topology.ShardSet
}

// Select sets the shards that the replica should hold, and starts to carry them.
func (f *Filter) Select(shards *topology.ShardSet) {
	f.selected = *shards
	f.carried.AddAll(shards)
}

// Selects reports whether the replica should hold shard n.
func (f *Filter) Selects(n int) bool { return f.selected.Contains(n) }

// Carry starts to carry shard n, because the replica has data of it or is about to get a snapshot.
func (f *Filter) Carry(n int) { f.carried.Add(n) }

// Unselected returns the shards that are carried although the replica should not hold them.
func (f *Filter) Unselected() (shards []int) {
	for n := range f.carried.All() {
		if !f.selected.Contains(n) {
			shards = append(shards, n)
		}
	}
	return shards
}

// Runs iterates over the start and end offsets of the longest runs of records that the replica must receive. The
// records must come from a Log, and each must be passed to Runs once and in order.
func (f *Filter) Runs(records []byte) iter.Seq2[int, int] {
	return func(yield func(start, end int) bool) {
		start := 0
		for at := 0; at < len(records); {
			end := at + 4 + int(binary.LittleEndian.Uint32(records[at:]))
			if !f.passes(Kind(records[at+4]), records[at+recordHeaderSize:end]) {
				if start < at && !yield(start, at) {
					return
				}
				start = end
			}
			at = end
		}
		if start < len(records) {
			yield(start, len(records))
		}
	}
}

// passes reports whether the replica must receive the record with the given kind and parts.
func (f *Filter) passes(kind Kind, parts []byte) bool {
	if first, _ := binary.Uvarint(parts); len(parts) == 0 || kind != ReplicaRemoved && f.carried.Contains(int(first)) {
		return true
	}
	var p Part
	for ok := true; ok && len(parts) > 0; {
		parts, ok = p.parse(parts)
		if kind != ReplicaRemoved && f.carried.Contains(p.Shard) {
			return true
		}
	}
	if kind != ReplicaRemoved || p.Epoch != uint64(f.Member) {
		return false
	}
	if !f.selected.Contains(p.Shard) {
		f.carried.Remove(p.Shard)
	}
	return true
}

// LogReplicaRemoved logs that the replica on a member must free shard n, and then receives no more records of it.
func (l *Log) LogReplicaRemoved(n int, member topology.MemberNumber) {
	l.write(ReplicaRemoved, []Part{{Shard: n, Epoch: uint64(member)}})
}

// LogEmpty logs a record that changes nothing but the log's position.
func (l *Log) LogEmpty() { l.write(Changes, nil) }
