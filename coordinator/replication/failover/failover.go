package failover

import (
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// Replica is the data that this node has received from one primary: its shards and the recent part of its
// log. It belongs to one incarnation of that primary, which is one run of the primary's process.
type Replica interface {
	// Freeze stops the replica from accepting data from its primary. It returns false if the replica has already been
	// stopped.
	Freeze() bool
	// WithLog calls f once all received records have been applied. It does nothing if the replica has been stopped.
	WithLog(f func(Log))
	// Release ends the replica's log, and passes the given shards to the node's table of copies. epochs holds their new
	// epochs.
	Release(epochs map[int]uint64)
}

// Log gives access to a Replica during a call to WithLog.
type Log interface {
	// Standby returns the replica's in-memory state, to which the log is applied.
	Standby() *standby.Standby
	// Position returns the log position that the replica has reached.
	Position() uint64
	// After returns the records after position, or nothing if some of them are no longer retained.
	After(position uint64) []byte
	// Append applies records that start at Position.
	Append(records []byte)
}

// ReplicaLookup returns the node's replica of the given incarnation, or nil if it has none.
type ReplicaLookup func(topology.IncarnationID) Replica

// Link is a connection from the promotion candidate to one of its replicas.
type Link interface {
	// Request calls Respond on the remote node and returns its result. It returns false if the node refuses or does not
	// respond.
	Request(msg *Message, merge bool) (Message, bool)
	// Close closes the link because the remote replica has not been reconciled. Either it refused or did not respond,
	// or the candidate skipped reconciliation because it lacked some shards or loaded its replica from disk.
	Close()
}

// Links holds a node's links, keyed by the incarnation of the replica.
type Links map[topology.IncarnationID]Link

// Message is a request to a surviving replica, or its response. Its encoding must stay compatible across versions.
type Message struct {
	Failed   topology.IncarnationID `json:"failed"`   // the primary that has failed
	Epochs   map[int]uint64         `json:"epochs"`   // the shards being promoted, with their new epochs
	Position uint64                 `json:"position"` // the sender's log position
	Records  []byte                 `json:"records"`  // the latest records, which the receiver lacks
}

// survivor is a node that replicates the candidate and also holds some of the failed primary's shards.
type survivor struct {
	Link
	msg Message
}

// PromotedShards returns the shards that fail over from the failed incarnation to this node, with their epochs. If
// survivorID is not 0, it returns only the shards that this survivor holds.
func PromotedShards(topo *topology.Topology, failed, survivorID topology.IncarnationID) map[int]uint64 {
	epochs := map[int]uint64{}
	for i, a := range topo.Assignments {
		if a.Primary == topo.Self && a.PromotedFrom == failed && !a.FromSwitchover() &&
			(survivorID == 0 || a.ReplicatedOn(survivorID)) {
			epochs[i] = a.Epoch
		}
	}
	return epochs
}

// survivors returns the surviving replicas of the shards that fail over from the failed incarnation to this node.
func (links Links) survivors(topo *topology.Topology, failed topology.IncarnationID) (result []*survivor) {
	for _, id := range slices.Sorted(maps.Keys(links)) {
		if epochs := PromotedShards(topo, failed, id); len(epochs) > 0 {
			result = append(result, &survivor{links[id], Message{Failed: failed, Epochs: epochs}})
		}
	}
	return result
}

// CloseSurvivors closes the links to the surviving replicas of the shards that fail over from the failed incarnation to
// this node.
func (links Links) CloseSurvivors(topo *topology.Topology, failed topology.IncarnationID) {
	for _, s := range links.survivors(topo, failed) {
		s.Close()
	}
}

// Promote runs the candidate's side of a failover. It reconciles and releases the frozen replica of the failed
// incarnation.
func Promote(
	topo *topology.Topology, failed topology.IncarnationID, replica Replica, lookup ReplicaLookup, links Links,
) {
	epochs := PromotedShards(topo, failed, 0)
	defer replica.Release(epochs)
	missing := missingShards(topo, replica, epochs)
	if len(missing) == 0 {
		reconcile(replica, links.survivors(topo, failed))
		return
	}
	links.CloseSurvivors(topo, failed)
	// Some shards are missing, because the primary received them in an earlier failover and failed before replicating
	// them. Look for them in the replicas of the earlier primaries.
	for _, prev := range slices.Backward(topo.PreviousIncarnations) {
		earlier := lookup(prev.IncarnationID)
		if prev.SourceIncarnation != failed || prev.IncarnationID == failed || earlier == nil {
			continue
		}
		found := maps.Clone(missing)
		missing = missingShards(topo, earlier, missing)
		maps.DeleteFunc(found, func(n int, _ uint64) bool { return missing[n] != 0 })
		if len(found) > 0 {
			earlier.Release(found)
		}
	}
}

// missingShards returns the shards in epochs whose data the replica does not hold. Data from an earlier assignment or
// from an aborted move does not count.
func missingShards(topo *topology.Topology, replica Replica, epochs map[int]uint64) map[int]uint64 {
	rest := maps.Clone(epochs)
	replica.WithLog(func(l Log) {
		maps.DeleteFunc(rest, func(n int, _ uint64) bool {
			return topo.AssignmentOf(n).Matches(l.Standby().StoredShard(n))
		})
	})
	return rest
}

// reconcile extends the local replica and the survivors' replicas to the longest of their logs, and has each survivor
// release the result.
func reconcile(replica Replica, survivors []*survivor) {
	positions := map[*survivor]uint64{}
	for _, s := range survivors {
		replica.WithLog(func(l Log) { s.msg.Position = l.Position() })
		if response, ok := s.request(false); ok {
			positions[s] = response.Position
			replica.WithLog(func(l Log) { extend(l, &response) })
		}
	}
	for _, s := range survivors {
		if position, ok := positions[s]; ok {
			replica.WithLog(func(l Log) { s.msg.Position, s.msg.Records = l.Position(), l.After(position) })
			s.request(true)
		}
	}
}

// request sends the current message to a survivor, and closes its link unless it accepts.
func (s *survivor) request(merge bool) (response Message, ok bool) {
	if response, ok = s.Request(&s.msg, merge); !ok {
		s.Close()
	}
	return response, ok
}

// Respond runs a surviving replica's side of a failover. src follows the failed incarnation. If merge is set, Respond
// releases its shards, so that the candidate's log can continue them. It returns false if the survivor refuses the
// request.
func Respond(src Replica, msg *Message, merge bool) (response Message, ok bool) {
	if src == nil || !src.Freeze() {
		return Message{}, false
	}
	src.WithLog(func(l Log) {
		if ok = hasAll(l, msg.Epochs); ok {
			extend(l, msg)
			response = Message{Position: l.Position(), Records: l.After(msg.Position)}
		}
	})
	if ok && merge {
		if ok = response.Position == msg.Position; ok {
			src.Release(msg.Epochs)
		}
	}
	return response, ok
}

// hasAll reports whether a replica holds data for all the given shards. It does not check their epochs, because a
// survivor may not have received the new topology yet.
func hasAll(l Log, epochs map[int]uint64) bool {
	for n := range epochs { // iteration order does not matter
		if !l.Standby().StoredShard(n).HasData() {
			return false
		}
	}
	return true
}

// extend applies the records in msg if they start exactly where l ends.
func extend(l Log, msg *Message) {
	if len(msg.Records) > 0 && msg.Position-uint64(len(msg.Records)) == l.Position() {
		l.Append(msg.Records)
	}
}

// MustKeepReplica reports whether this node must keep its replica of a failed incarnation. That is the case if the node
// is the promotion candidate or may be a surviving replica. The node must be a member of topo.
func MustKeepReplica(topo *topology.Topology, failed topology.IncarnationID) bool {
	survives := func(a topology.Assignment) bool {
		return a.UnderReplicated && a.ReplicatedOn(topo.LocalMember().IncarnationID)
	}
	return slices.ContainsFunc(topo.PreviousIncarnations, func(prev topology.PreviousIncarnation) bool {
		return prev.SourceIncarnation == failed && prev.Member == topo.Self
	}) ||
		slices.ContainsFunc(topo.Assignments, survives) && topo.IncarnationEnded(failed)
}
