package replication

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/troupedb/troupe/shard/storage/standby"
)

// shardInventory describes what a replica holds: the epoch of each complete shard, and the shards that are still being
// imported.
type shardInventory struct {
	epochs    map[int]uint64
	importing map[int]bool
}

// encodeInventory encodes a replica's shards as pairs of 8-byte shard index and epoch. Shards that are being imported
// have epoch 0.
func encodeInventory(s *standby.Standby) (b []byte) {
	epochs := s.Epochs()
	for _, n := range slices.Sorted(maps.Keys(epochs)) {
		b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, uint64(n)), epochs[n])
	}
	for _, n := range s.Arriving() {
		b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, uint64(n)), 0)
	}
	return b
}

func parseInventory(b []byte) (shardInventory, error) {
	inventory := shardInventory{map[int]uint64{}, map[int]bool{}}
	if len(b)%16 != 0 {
		return inventory, errFrame
	}
	for ; len(b) > 0; b = b[16:] {
		n, epoch := int(binary.LittleEndian.Uint64(b)), binary.LittleEndian.Uint64(b[8:])
		if epoch == 0 {
			inventory.importing[n] = true
		} else {
			inventory.epochs[n] = epoch
		}
	}
	return inventory, nil
}
