package txn

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// ID identifies one attempt to commit a transaction. The zero value identifies none.
type ID struct {
	Home  int    // the shard that stores the decision
	Epoch uint64 // the home's epoch when it issued the ID
	Seq   uint64 // numbers the IDs of that epoch, starting at 1
}

// IsZero reports whether id identifies no transaction.
func (id ID) IsZero() bool { return id.Seq == 0 }

// Compare orders IDs by home, and the IDs of one home in the order in which it issued them.
func (id ID) Compare(other ID) int {
	switch {
	case id.Home != other.Home:
		return cmp.Compare(id.Home, other.Home)
	case id.Epoch != other.Epoch:
		return cmp.Compare(id.Epoch, other.Epoch)
	}
	return cmp.Compare(id.Seq, other.Seq)
}

func (id ID) String() string { return fmt.Sprintf("%d.%d.%d", id.Home, id.Epoch, id.Seq) }

// sortedIDs returns the keys of m in order, so that map iteration order has no effect on a state machine's output.
func sortedIDs[V any](m map[ID]V) []ID { return slices.SortedFunc(maps.Keys(m), ID.Compare) }

// ShardEpoch identifies a shard in one of its epochs.
type ShardEpoch struct {
	Shard int
	Epoch uint64
}

// Catalog gives the state machines the latest catalog state that their node has applied.
type Catalog interface {
	// ShardCount returns the number of shards in the cluster.
	ShardCount() int
	// LostBefore returns the first epoch after the shard's most recent loss of committed records, or 0 if it has lost
	// none. Records from earlier epochs may be missing.
	LostBefore(shard int) uint64
	// CanFailOver reports whether a replica can replace the shard's primary.
	CanFailOver(shard int) bool
	// CoordinatorFailed reports whether a saga belongs to another node that is down, or whose incarnation has ended.
	CoordinatorFailed(saga uint64) bool
}

// LostSince reports whether a home has lost data since the given epoch. Only its sweep may then settle the transactions
// of that epoch, even if that epoch's primary is still running.
func LostSince(c Catalog, home int, epoch uint64) bool { return epoch < c.LostBefore(home) }
