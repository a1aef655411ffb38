package changelog

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/slot"
)

// Origin says where a shard's data came from when the shard was opened.
type Origin byte

// These values are stored on disk and must never change.
const (
	Empty    Origin = iota // the shard has no data yet
	Retained               // this node already held the data under another epoch
	Moved                  // the data arrived by a shard move; see MoveData
	// Promoted means that this node was a replica of the shard and has become its primary. The log does not contain the
	// data.
	Promoted
)

// OpenInfo describes the data with which a shard is opened.
type OpenInfo struct {
	First, Slots int
	Seed         uint64 // seed of the key hash function
	From         Origin
	Move         uint64        // set if From is Moved
	Base         topology.Base // set if From is Promoted: where the data that the shard starts from ends
}

// Encode returns the payload of an Opened record's part.
func (o *OpenInfo) Encode() []byte {
	b := binary.AppendUvarint([]byte{byte(o.From)}, o.Move)
	b = binary.AppendUvarint(b, uint64(o.First))
	b = binary.AppendUvarint(b, uint64(o.Slots))
	return appendBase(binary.AppendUvarint(b, o.Seed), o.Base)
}

// ParseOpenInfo decodes the payload of an Opened record's part.
func ParseOpenInfo(b []byte) (o OpenInfo, err error) {
	if len(b) == 0 || Origin(b[0]) > Promoted {
		return o, errRecord
	}
	o.From, b = Origin(b[0]), b[1:]
	var n [4]uint64
	for i := range n {
		v, used := binary.Uvarint(b)
		if used <= 0 {
			return o, errRecord
		}
		n[i], b = v, b[used:]
	}
	if n[1] > slot.Count || n[2] == 0 || n[1]+n[2] > slot.Count {
		return o, errRecord
	}
	o.Move, o.First, o.Slots, o.Seed = n[0], int(n[1]), int(n[2]), n[3]
	o.Base, err = ParseBase(b)
	return o, err
}

// appendBase appends nothing for the zero Base.
func appendBase(b []byte, base topology.Base) []byte {
	if base == (topology.Base{}) {
		return b
	}
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint16(b, uint16(base.Log)), base.Position)
}

// ParseBase decodes the payload of a Closed record's part. The result is zero unless the shard was switched over.
func ParseBase(b []byte) (topology.Base, error) {
	switch len(b) {
	case 0:
		return topology.Base{}, nil
	case 2 + 8:
		log := topology.IncarnationID(binary.LittleEndian.Uint16(b))
		return topology.Base{Log: log, Position: binary.LittleEndian.Uint64(b[2:])}, nil
	}
	return topology.Base{}, errRecord
}

// ReopenRecord returns a record that makes a replica continue from its copies that end at base. epochs holds their
// epochs by shard. The record is not part of any log. It is a single record, so that it is applied as a whole.
func ReopenRecord(base topology.Base, epochs map[int]uint64) []byte {
	info := OpenInfo{Slots: slot.Count, From: Promoted, Base: base} // Each copy keeps its slots and its seed.
	b := []byte{0, 0, 0, 0, byte(Opened)}
	for _, n := range slices.Sorted(maps.Keys(epochs)) {
		p := Part{Shard: n, Epoch: epochs[n], Operations: info.Encode()}
		b = p.append(b)
	}
	binary.LittleEndian.PutUint32(b, uint32(len(b)-4))
	return b
}
