package slownode

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// Observers is the number of other nodes that measure each node's responses. Both must find it slow, so that neither a
// slow observer nor a single bad link can incriminate it.
const Observers = 2

const (
	// A node is slow if its delay reaches minResponseMillis or minDiskMillis, and is outlierRatio times that of others.
	minResponseMillis = 25
	minDiskMillis     = 100
	outlierRatio      = 8
	// overloadDivisor is the inverse of the part of another node's processors that an overloaded node uses at least.
	overloadDivisor = 4
	// overloadBytesPerSec is the traffic that may saturate the network link of a small virtual machine.
	overloadBytesPerSec = 25 << 20
)

// Vitals is what a node measures about itself.
type Vitals struct {
	// UsedMillicores is the process's recent use of processors, and Millicores is how much it may use.
	UsedMillicores, Millicores int64
	// ClientBytesPerSec is the traffic to and from its own clients.
	ClientBytesPerSec int64
	// DiskMillis is how long commits wait for its disk.
	DiskMillis    int64
	Checkpointing bool
}

// Observation is the time that a member's responses take beyond their usual round trip, as another node has measured
// it.
type Observation struct {
	Member topology.MemberNumber
	Millis int64
}

// Node describes a member that is not down.
type Node struct {
	Number  topology.MemberNumber
	Witness bool
	Vitals
	// Observed has the Observation.Millis of each of the node's observers.
	Observed []int64
	// Slots is the number of slots that the node serves or replicates.
	Slots int64
	// ReplicationPeers lists the other members that store any of the node's shards on disk.
	ReplicationPeers []topology.MemberNumber
}

// Finding describes a slow node.
type Finding struct {
	Member topology.MemberNumber
	// Disk is set if the node's disk is slow rather than its responses.
	Disk bool
	// Millis is the node's delay, and UsualMillis is that of the nodes that it was compared with.
	Millis, UsualMillis int64
	// Overloaded is set if the node's own load explains the delay, so that its shards would slow another node down too.
	Overloaded bool
}

// Find returns the data nodes that are much slower than most others, in the order of nodes.
func Find(nodes []Node) (found []Finding) {
	for i := range nodes {
		n := &nodes[i]
		if n.Witness {
			continue
		}
		if f, slow := n.checkResponses(nodes); slow {
			found = append(found, f)
		} else if f, slow := n.checkDisk(nodes); slow {
			found = append(found, f)
		}
	}
	return found
}

func (n *Node) responseMillis() int64 {
	if len(n.Observed) == 0 {
		return 0
	}
	return slices.Min(n.Observed)
}

func (n *Node) checkResponses(nodes []Node) (f Finding, slow bool) {
	f = Finding{Member: n.Number, Millis: n.responseMillis()}
	if f.Millis < minResponseMillis || len(n.Observed) < min(Observers, len(nodes)-1) {
		return f, false
	}
	var delays, millicores []int64
	bytesPerSec := n.ClientBytesPerSec
	for i := range nodes {
		if other := &nodes[i]; other != n && !other.Witness {
			delays, millicores = append(delays, other.responseMillis()), append(millicores, other.Millicores)
			bytesPerSec += other.ClientBytesPerSec / topology.SlotCount * n.Slots
		}
	}
	if delays == nil {
		return f, false
	}
	f.UsualMillis = upperMedian(delays)
	f.Overloaded = n.UsedMillicores*overloadDivisor >= upperMedian(millicores) || bytesPerSec >= overloadBytesPerSec
	return f, f.Millis >= outlierRatio*f.UsualMillis
}

// checkDisk compares n only with its replication peers, because a disk that has nothing to write seems fast.
func (n *Node) checkDisk(nodes []Node) (f Finding, slow bool) {
	if n.DiskMillis < minDiskMillis {
		return f, false
	}
	var delays []int64
	for i := range nodes {
		if slices.Contains(n.ReplicationPeers, nodes[i].Number) {
			delays = append(delays, nodes[i].DiskMillis)
		}
	}
	if delays == nil {
		return f, false
	}
	f = Finding{n.Number, true, n.DiskMillis, slices.Max(delays), n.Checkpointing}
	return f, f.Millis >= outlierRatio*f.UsualMillis
}

// upperMedian sorts values, which must not be empty, and returns the one in or just above the middle.
func upperMedian(values []int64) int64 {
	slices.Sort(values)
	return values[len(values)/2]
}
