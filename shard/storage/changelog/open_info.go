package changelog

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/slot"
)

// Origin tells where the data of a shard has come from when it opens.
type Origin byte

// The values must never change, as they are on disks.
const (
	Empty    Origin = iota // it has none yet
	Retained               // this node had it before, under another epoch
	Moved                  // a move has brought it, see Incoming
	// Taken: this node had a copy of it, and takes over from the node that had the shard. The log does not have this data.
	Promoted
)

// Opening tells with which data a shard opens.
type OpenInfo struct {
	First, Slots int
	Seed         uint64 // of the hashes of its keys
	From         Origin
	Move         uint64
}

// Encode returns the operations of a part of Opened.
func (o *OpenInfo) Encode() []byte {
	b := binary.AppendUvarint([]byte{byte(o.From)}, o.Move)
	b = binary.AppendUvarint(b, uint64(o.First))
	b = binary.AppendUvarint(b, uint64(o.Slots))
	return binary.AppendUvarint(b, o.Seed)
}

// ParseOpening reads the operations of a part of Opened.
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
	return o, nil
}
