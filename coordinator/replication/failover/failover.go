package failover

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// Copy is what a node has of another process's log.
type Replica interface {
	// Freeze makes the copy take nothing more from its owner; false: the copy has ended.
	Freeze() bool
	// With calls f once all that has come is carried out, unless the copy has ended.
	WithLog(f func(Log))
	// End ends the copy, and returns what it has come to.
	Finish() (*replay.State, error)
}

// Log is a Copy during With.
type Log interface {
	Standby() *standby.Standby
	// Position tells how far it has the log.
	Position() uint64
	// After returns the records after a position, or none if some of them are not kept.
	After(position uint64) []byte
	// Append carries out records that begin at Position.
	Append(records []byte)
}

// Copies returns a node's copy of a process's log, nil if it has none.
type ReplicaLookup func(topology.IncarnationID) Replica

// Link leads from the heir to a partner.
type Link interface {
	// Ask returns what Answer returns at the partner; false: that has refused, or is silent.
	Request(s *Message, merge bool) (Message, bool)
	// End ends the link, as the partner's copy cannot be made the same as the heir's.
	Close()
}

// Links are those of a node, by the processes of its partners.
type Links map[topology.IncarnationID]Link

// Share is a question to a holder, or its answer. Two versions must read it alike.
type Message struct {
	Of       topology.IncarnationID
	Epochs   map[int]uint64 // the shards that are taken over, with their new epochs
	Position uint64         // how far the sender has the log
	Records  []byte         // the last ones, which the other side lacks
}

// holder is a partner that has shards which are taken over.
type survivor struct {
	Link
	msg Message
}

// Shards returns the shards that this node takes over from a process, with their epochs: those of a holder, or all, if that is 0.
func PromotedShards(d *topology.Topology, failed, survivorID topology.IncarnationID) map[int]uint64 {
	epochs := map[int]uint64{}
	for i, a := range d.Assignments {
		if a.Primary == d.Self && a.PromotedFrom == failed && !a.FromSwitchover() && (survivorID == 0 || a.ReplicatedOn(survivorID)) {
			epochs[i] = a.Epoch
		}
	}
	return epochs
}

// holders returns the holders of what this node takes over from a process.
func (links Links) survivors(d *topology.Topology, failed topology.IncarnationID) (all []*survivor) {
	for _, at := range slices.Sorted(maps.Keys(links)) {
		if epochs := PromotedShards(d, failed, at); len(epochs) > 0 {
			all = append(all, &survivor{links[at], Message{Of: failed, Epochs: epochs}})
		}
	}
	return all
}

// EndHolders ends the links to the holders of what this node takes over from a process.
func (links Links) CloseSurvivors(d *topology.Topology, failed topology.IncarnationID) {
	for _, h := range links.survivors(d, failed) {
		h.Close()
	}
}

// Take is the heir's part. It ends c, the frozen copy of a process's log, and returns what that has come to.
func Promote(d *topology.Topology, failed topology.IncarnationID, c Replica, lookup ReplicaLookup, links Links) (*replay.State, error) {
	all, err := collectShards(d, failed, c, lookup, links)
	if all != nil {
		all.Outcomes = append(inheritedOutcomes(d, failed, lookup), all.Outcomes...)
	}
	return all, err
}

// gather is Take for the shards, and the sagas of the logs that these come from.
func collectShards(d *topology.Topology, failed topology.IncarnationID, c Replica, lookup ReplicaLookup, links Links) (all *replay.State, err error) {
	missing := missingShards(d, c, PromotedShards(d, failed, 0))
	if len(missing) == 0 {
		reconcile(c, links.survivors(d, failed))
		return c.Finish()
	}
	links.CloseSurvivors(d, failed)
	for _, f := range slices.Backward(d.PreviousIncarnations) { // it has died before it shared what it took over itself
		earlier := lookup(f.IncarnationID)
		if f.SourceLog != failed || f.IncarnationID == failed || earlier == nil {
			continue
		}
		found, rest := missing, missingShards(d, earlier, missing)
		maps.DeleteFunc(found, func(n int, _ uint64) bool { return rest[n] != 0 })
		if missing = rest; len(found) > 0 {
			c.WithLog(func(l Log) { err = errors.Join(err, mergeInto(l.Standby(), earlier, f.IncarnationID, found)) })
		}
	}
	all, finishErr := c.Finish()
	return all, errors.Join(err, finishErr)
}

// recall returns the sagas that processes have committed which of has taken over, as far as this node still has their logs. A process
// without shards has no holders, so the log of its heir lacks these sagas if that has died at once.
func inheritedOutcomes(d *topology.Topology, failed topology.IncarnationID, lookup ReplicaLookup) (committed []replay.Outcome) {
	for _, f := range d.PreviousIncarnations {
		earlier := lookup(f.IncarnationID)
		if f.SourceLog != failed || f.IncarnationID == failed || f.ResolvedAs != f.IncarnationID || earlier == nil {
			continue
		}
		earlier.WithLog(func(l Log) {
			for _, o := range l.Standby().Outcomes() {
				if o.InheritedFrom = cmp.Or(o.InheritedFrom, uint64(f.IncarnationID)); o.Committed {
					committed = append(committed, o)
				}
			}
		})
	}
	return committed
}

// lacks returns those of the shards whose data is not in a copy. What it has of an earlier time, or of a move that was given up, is not.
func missingShards(d *topology.Topology, c Replica, epochs map[int]uint64) map[int]uint64 {
	rest := maps.Clone(epochs)
	c.WithLog(func(l Log) {
		maps.DeleteFunc(rest, func(n int, _ uint64) bool { return d.Assignments[n].Matches(l.Standby().Retained(n)) })
	})
	return rest
}

// share makes c and the holders' copies the same.
func reconcile(c Replica, survivors []*survivor) {
	positions := map[*survivor]uint64{}
	for _, h := range survivors {
		c.WithLog(func(l Log) { h.msg.Position = l.Position() })
		if response, ok := h.request(false); ok {
			positions[h] = response.Position
			c.WithLog(func(l Log) { extend(l, &response) })
		}
	}
	for _, h := range survivors {
		if position, ok := positions[h]; ok {
			c.WithLog(func(l Log) { h.msg.Position, h.msg.Records = l.Position(), l.After(position) })
			h.request(true)
		}
	}
}

// ask asks a holder, and ends its link unless it agrees.
func (h *survivor) request(merge bool) (response Message, ok bool) {
	if response, ok = h.Request(&h.msg, merge); !ok {
		h.Close()
	}
	return response, ok
}

// Answer is a holder's part. dead is its copy of the dead process's log, heir that of the heir's, which the caller may use. With inherits
// the first becomes a part of the second. false is a refusal.
func Respond(candidate *standby.Standby, dead Replica, s *Message, merge bool) (response Message, ok bool) {
	if dead == nil || !dead.Freeze() {
		return Message{}, false
	}
	dead.WithLog(func(l Log) {
		if ok = hasAll(l, s.Epochs); ok {
			extend(l, s)
			response = Message{Position: l.Position(), Records: l.After(s.Position)}
		}
	})
	if ok && merge {
		ok = response.Position == s.Position && mergeInto(candidate, dead, s.Of, s.Epochs) == nil
	}
	return response, ok
}

// inherit makes these shards of a dead process's copy, and its sagas, a part of another copy.
func mergeInto(into *standby.Standby, dead Replica, failed topology.IncarnationID, epochs map[int]uint64) error {
	all, err := dead.Finish()
	if err == nil {
		into.ApplyPromotion(all, uint64(failed), epochs)
	}
	return err
}

// hasAll tells whether a copy has data of these shards. A holder may not have the directory yet that would tell which it must be.
func hasAll(l Log, epochs map[int]uint64) bool {
	for n := range epochs { // the order has no effect
		if l.Standby().Retained(n) == (topology.StoredShard{Shard: n}) {
			return false
		}
	}
	return true
}

// extend carries out the records of another copy of the log, if they begin where this one ends.
func extend(l Log, s *Message) {
	if len(s.Records) > 0 && s.Position-uint64(len(s.Records)) == l.Position() {
		l.Append(s.Records)
	}
}

// Needed tells whether this node, a member, must keep its copy of a process's log: it takes over from that, or may be a holder.
func Needed(d *topology.Topology, failed topology.IncarnationID) bool {
	survives := func(a topology.Assignment) bool {
		return a.UnderReplicated && a.ReplicatedOn(d.LocalMember().IncarnationID)
	}
	return slices.ContainsFunc(d.PreviousIncarnations, func(f topology.PreviousIncarnation) bool { return f.SourceLog == failed && f.Member == d.Self }) ||
		slices.ContainsFunc(d.Assignments, survives) && d.IncarnationEnded(failed)
}

// Recalled tells whether a copy of a process's log is to be kept for a while, though it is not Needed: the process had no shards when
// it was taken over, so nobody else has been given the outcomes of its sagas, in case its heir dies before it has logged them.
func HoldsOutcomes(d *topology.Topology, failed topology.IncarnationID) bool {
	return slices.ContainsFunc(d.PreviousIncarnations, func(f topology.PreviousIncarnation) bool { return f.IncarnationID == failed && f.ResolvedAs == failed }) &&
		!slices.ContainsFunc(d.Assignments, func(a topology.Assignment) bool { return a.PromotedFrom == failed && !a.FromSwitchover() })
}
