package placement

import "github.com/troupedb/troupe/actors/topology"

// The thresholds of automatic placement for Density.Data, as percentages of Density.Capacity.
const (
	GatherPercent = 60 // A cluster with more data does not gather.
	AlertPercent  = 70 // Operators are told that the cluster will soon spread.
	SpreadPercent = 80
)

// OverloadPercent is the value of Density.BusyPercent from which a hub counts as overloaded.
const OverloadPercent = 80

// Density says why a cluster is dense or sparse, and how close it is to a change. In a sparse cluster, it describes the
// hub that the cluster would have.
type Density struct {
	Cause Cause
	// Data is the size of all shards in bytes. Capacity is the least that the hub or one of its replicas can hold, or 0
	// if that is unknown.
	Data, Capacity int64
	// CanSpread is set if there are more data nodes than copies, so that spreading would free memory.
	CanSpread bool
	// BusyPercent is the part of the time for which the hub's event loops are working.
	BusyPercent int64
	// LinkedPerSec is the cluster's rate of linked calls: scripts, transactions, list moves and blocking commands that
	// use several shards. WaitingPercent is 100 if on average one of them is waiting because its keys span nodes.
	LinkedPerSec, WaitingPercent int64
}

// Cause is why a cluster is dense or sparse.
type Cause uint8

// The causes. The cluster is dense from SetDense to Overloaded. From TooLarge on, it is contended but stays sparse.
const (
	CauseUnknown    Cause = iota
	SetDense              // the setting placement is dense
	NoRoom                // the shards should gather, but do not fit on a hub
	Contended             // the cluster has gathered because linked calls were waiting
	Overloaded            // the hub is overloaded, but spreading would slow the linked calls down
	SetSparse             // the setting placement is sparse
	Uncontended           // too few linked calls are waiting
	SpreadForMemory       // the data has recently reached SpreadPercent
	SpreadForLoad         // the hub has recently been overloaded
	TooLarge              // the data has reached GatherPercent
	EvictsAllKeys         // an allkeys eviction policy shows that the cluster is a cache
	TooBusy               // there are too many commands for one node
	Paused                // an operator has paused rebalancing
)

var causeNames = [...]string{
	"", "set_dense", "no_room", "contended", "overloaded", "set_sparse", "uncontended", "spread_for_memory",
	"spread_for_load", "too_large", "allkeys_policy", "too_busy", "paused",
}

// String returns the cause's machine-readable name, or "" for a cause that this version does not know.
func (c Cause) String() string {
	if int(c) >= len(causeNames) {
		return ""
	}
	return causeNames[c]
}

// Room says whether a cluster's data fits on the hub that it has or would have.
type Room struct {
	Hub topology.MemberNumber
	// Data, Capacity and CanSpread are as in Density.
	Data, Capacity int64
	CanSpread      bool
	// Fits is set if the hub and its replicas have all shards, or have room for them.
	Fits bool
}

// fills reports whether the data has reached the given percentage of the capacity.
func (r Room) fills(percent float64) bool {
	return r.Capacity > 0 && 100*float64(r.Data) >= percent*float64(r.Capacity)
}

// Room returns the room on the cluster's hub.
func (c Cluster) Room() Room {
	p := newBalancer(c)
	target := p.hubLayout()
	r := Room{
		Hub: target.numbers()[0], Data: p.total.load, CanSpread: len(p.byPrimaryLoad) > p.copies,
		Fits: p.canGatherOn(target),
	}
	for _, n := range target {
		if capacity := n.hubCapacity(); capacity > 0 && (r.Capacity == 0 || capacity < r.Capacity) {
			r.Capacity = capacity
		}
	}
	return r
}
