package control

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
)

// ShardReplicas says which nodes other than the primary have a copy of a shard. The shards of one primary can differ in
// this, so every judgment about safety must be made shard by shard.
type ShardReplicas struct {
	// InSync lists the running replicas that have all acknowledged writes.
	InSync []topology.MemberNumber `json:"in_sync"`
	// Syncing lists the nodes that are receiving the shard, or are about to.
	Syncing []topology.MemberNumber `json:"syncing"`
	// UnderReplicated is set if the shard has no replica, or fewer than the replication factor requires and the nodes
	// that are up could provide. A replica that is being replaced still counts. It is never set if replication is off
	// or the cluster has one data node.
	UnderReplicated bool `json:"under_replicated"`
	// NoRoom is set if the shard stays under-replicated because no node has the memory or disk space for a replica.
	NoRoom bool `json:"no_room,omitempty"`
	// Restored lists the nodes that have restarted with an in-sync replica. One of them is promoted if the primary
	// stays down, returns without its data, or is removed.
	Restored []topology.MemberNumber `json:"restored,omitempty"`
	// Down lists the nodes that are down, but whose disks held an in-sync replica.
	Down []topology.MemberNumber `json:"down_replicas,omitempty"`
	// Stale lists the running nodes whose copies lack the latest writes. The first is promoted if the shard would
	// otherwise restart empty.
	Stale []topology.MemberNumber `json:"stale,omitempty"`
	// DownStale lists the nodes that are down, but whose disks held a stale copy.
	DownStale []topology.MemberNumber `json:"down_stale,omitempty"`
}

// shardReplicasOf returns the replicas of a shard. target is the result of Topology.ReplicaTarget.
func shardReplicasOf(topo *topology.Topology, a *topology.Assignment, target int) ShardReplicas {
	running := topo.RunningReplicas(a)
	r := ShardReplicas{
		InSync: running.Members(), Syncing: topo.SyncingReplicas(a).Members(),
		UnderReplicated: topo.LacksReplicas(a, target),
	}
	for _, n := range a.Replicas().Members() {
		switch m := topo.Member(n); {
		case m == nil || running.Contains(n):
		case m.State != topology.Down:
			r.Restored = append(r.Restored, n)
		case m.DiskID != 0:
			r.Down = append(r.Down, n)
		}
	}
	for _, n := range a.Stale.Members() {
		if m := topo.Member(n); m != nil && m.State != topology.Down {
			r.Stale = append(r.Stale, n)
		} else if m != nil && m.DiskID != 0 {
			r.DownStale = append(r.DownStale, n)
		}
	}
	return r
}

// appendNew appends the elements that list does not have yet.
func appendNew[T comparable](list []T, elements ...T) []T {
	for _, e := range elements {
		if !slices.Contains(list, e) {
			list = append(list, e)
		}
	}
	return list
}

// Copies describes the copies of some of a primary's shards.
type Copies struct {
	Shards int
	Nodes  []*NodeStatus // each has at least one of those shards
}

// Names returns the names of the nodes, separated by commas.
func (c Copies) Names() string {
	var names []string
	for _, n := range c.Nodes {
		names = append(names, n.Name)
	}
	return strings.Join(names, ", ")
}

func (c *Copies) add(nodes []*NodeStatus) {
	c.Shards, c.Nodes = c.Shards+1, appendNew(c.Nodes, nodes...)
}

// Fallback says what is left of the shards of a primary without that node. Each shard counts once, under the best copy
// that a responsive node has of it.
type Fallback struct {
	InSync, Restored, Stale Copies
	// Empty counts the shards that have no such copy.
	Empty int
	// Unreachable and Down list the unresponsive nodes that may have an in-sync replica of a shard that is AtRisk.
	// Those in Down have it on their disks.
	Unreachable, Down []*NodeStatus
	// DownStale lists the nodes that are down with a stale copy of a shard that counts as Empty.
	DownStale []*NodeStatus
}

// AtRisk returns the number of shards that would lose acknowledged writes.
func (f *Fallback) AtRisk() int { return f.Stale.Shards + f.Empty }

// FallbackOf returns the Fallback of n.
func (st *ClusterStatus) FallbackOf(n *NodeStatus) (f Fallback) {
	for i := range st.Shards {
		s := &st.Shards[i]
		if s.Primary != n.Number {
			continue
		}
		if inSync := st.responsive(s.InSync); len(inSync) > 0 {
			f.InSync.add(inSync)
			continue
		}
		if restored := st.responsive(s.Restored); len(restored) > 0 {
			f.Restored.add(restored)
			continue
		}
		if stale := st.responsive(s.Stale); len(stale) > 0 {
			f.Stale.add(stale[:1])
		} else {
			f.Empty++
			f.DownStale = appendNew(f.DownStale, st.nodesOf(s.DownStale)...)
		}
		f.Unreachable = appendNew(f.Unreachable, st.nodesOf(slices.Concat(s.InSync, s.Restored))...)
		f.Down = appendNew(f.Down, st.nodesOf(s.Down)...)
	}
	return f
}

func (st *ClusterStatus) nodesOf(numbers []topology.MemberNumber) (nodes []*NodeStatus) {
	for _, number := range numbers {
		if n := st.Node(number); n != nil {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

func (st *ClusterStatus) responsive(numbers []topology.MemberNumber) []*NodeStatus {
	return slices.DeleteFunc(st.nodesOf(numbers), func(n *NodeStatus) bool {
		return n.State == Unreachable || n.State == topology.Down.String()
	})
}

// ShareOfShards returns a phrase such as "2 of its 5 shards", or "its 5 shards" if count covers them all.
func (n *NodeStatus) ShareOfShards(count int) string {
	switch {
	case count < n.Shards:
		return fmt.Sprintf("%d of its %d shards", count, n.Shards)
	case count == 1:
		return "its 1 shard"
	}
	return fmt.Sprintf("its %d shards", count)
}

// RemovalLoss returns a sentence that says what the removal of n, which is down, would lose. It returns "" if the
// removal loses nothing, and therefore needs no confirmation.
func (st *ClusterStatus) RemovalLoss(n *NodeStatus) string {
	f, removal := st.FallbackOf(n), "Removing node "+n.Name
	stale := fmt.Sprintf("the latest writes to %s, because only a stale replica on %s remains",
		n.ShareOfShards(f.Stale.Shards), f.Stale.Names())
	empty := fmt.Sprintf("all keys in %s, which no running node has", n.ShareOfShards(f.Empty))
	// The node may have stored its first keys after its last report, so 0 does not mean that it is empty.
	if f.Empty == n.Shards && cmp.Or(n.Keys, Unknown) != Unknown {
		empty += fmt.Sprintf(" (%d at the last count)", n.Keys)
	}
	switch {
	case f.Empty > 0 && f.Stale.Shards > 0:
		return removal + " permanently loses " + empty + ", and " + stale + "."
	case f.Empty > 0:
		return removal + " permanently loses " + empty + "."
	case f.Stale.Shards > 0:
		return removal + " permanently loses " + stale + "."
	case f.InSync.Shards > 0 && f.Restored.Shards == 0: // These shards would have failed over if all were well.
		return removal + " before its failover has finished can lose its latest writes."
	case len(st.DependentsOf(n)) > 0:
		return removal + " can permanently lose the keys of another node."
	}
	return ""
}

// BeforeRemoval returns the sentences that say what could keep the data that the removal of n, which is down, would
// lose. It returns "" if nothing could.
func (st *ClusterStatus) BeforeRemoval(n *NodeStatus) string {
	var advice []string
	if names := st.DependentsOf(n); len(names) > 0 {
		advice = append(advice, "The disk of "+n.Name+" may have the last replica of the data of "+
			strings.Join(names, ", ")+", and the removal discards it.")
	}
	if n.OnDisk {
		advice = append(advice, "Restart "+n.Name+" with its own --dir instead, which recovers its data if that "+
			"directory is intact. A node that was started with an empty --dir recovers nothing.")
	}
	f := st.FallbackOf(n)
	for _, replica := range appendNew(f.Down, f.DownStale...) {
		advice = append(advice,
			"Do not remove it before you have restarted "+replica.Name+", whose disk may have a replica.")
	}
	return strings.Join(advice, " ")
}

// DependentsOf returns the names of the nodes that have an unavailable shard of which n, which is down, may have the
// only remaining replica on its disk. Removing n discards that replica.
func (st *ClusterStatus) DependentsOf(n *NodeStatus) (names []string) {
	for i := range st.Shards {
		s := &st.Shards[i]
		hasCopy := slices.Contains(s.Down, n.Number) ||
			slices.Contains(s.DownStale, n.Number) && len(st.responsive(s.Stale)) == 0
		if s.Up || !hasCopy || len(st.responsive(slices.Concat(s.InSync, s.Restored))) > 0 {
			continue
		}
		if primary := st.Node(s.Primary); primary != nil {
			names = appendNew(names, primary.Name)
		}
	}
	return names
}

// AwaitingReplicas returns the primaries because of which a drained node must keep running. Each has a shard for which
// the nodes that are up could provide more in-sync replicas than they do now, or an unavailable shard of which the
// drained node has a copy.
func (st *ClusterStatus) AwaitingReplicas(drained *NodeStatus) (primaries []*NodeStatus) {
	remaining := map[topology.MemberNumber]bool{}
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.State == topology.Up.String() && !n.Witness && n.Number != drained.Number {
			remaining[n.Number] = true
		}
	}
	wanted := min(st.ReplicationFactor, len(remaining)) - 1
	for i := range st.Shards {
		s, inSync := &st.Shards[i], 0
		for _, n := range s.InSync {
			if remaining[n] {
				inSync++
			}
		}
		lastCopy := !s.Up && slices.Contains(slices.Concat(s.InSync, s.Restored, s.Stale), drained.Number)
		if inSync < wanted || wanted > 0 && s.UnderReplicated || lastCopy {
			primaries = appendNew(primaries, st.nodesOf([]topology.MemberNumber{s.Primary})...)
		}
	}
	return primaries
}
