package consensus

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

var (
	seeds     = flag.Int("seeds", 200, "number of seeds to run")
	firstSeed = flag.Uint64("seed", 1, "first seed to run")
)

func faultsOf(seed uint64) faults {
	switch seed % 4 {
	case 0:
		return faults{change: 0.02}
	case 1:
		return faults{drop: 0.05, duplicate: 0.1, change: 0.02}
	case 2:
		return faults{crash: 0.004, partition: 0.005, pause: 0.003, change: 0.02, slowDisk: 0.02}
	}
	return faults{drop: 0.1, duplicate: 0.1, crash: 0.003, partition: 0.01, pause: 0.005, change: 0.03, slowDisk: 0.01}
}

// step simulates one random event.
func (w *world) step() {
	w.deliver()
	w.deliver()
	n := w.randomNode()
	if n.raft == nil {
		if w.chance(0.03) {
			n.start(false)
		}
		return
	}
	if n.paused {
		n.paused = !w.chance(0.05)
		return
	}
	switch k := w.rnd.IntN(10); {
	case k < 4:
		n.tick()
	case k < 6:
		n.propose()
	case k < 7:
		n.read()
	}
	n.processReady()
	w.injectFaults()
	if w.chance(w.f.change) {
		w.changeConf()
	}
}

func (n *node) propose() {
	data := fmt.Sprintf("p%d", n.w.proposed)
	ticket, err := n.raft.Propose([]byte(data))
	var notLeader *NotLeaderError
	switch {
	case err == nil:
		n.w.proposed++
		n.pending[ticket] = pending{data: data}
	case !errors.As(err, &notLeader) && !errors.Is(err, ErrOverloaded):
		n.w.fail("node %d: %v", n.id, err)
	}
}

func (n *node) read() {
	if ticket, err := n.raft.ReadIndex(); err == nil {
		n.pending[ticket] = pending{"read", n.w.highest}
	}
}

// injectFaults randomly crashes, pauses and partitions nodes.
func (w *world) injectFaults() {
	if n := w.randomNode(); n.raft != nil && w.chance(w.f.crash) {
		n.crash()
	}
	if n := w.randomNode(); w.chance(w.f.pause) {
		n.paused = true
	}
	if w.chance(w.f.slowDisk) {
		w.randomNode().syncTicks = []int{0, 0, 1, 3, 40}[w.rnd.IntN(5)]
	}
	if w.chance(w.f.partition) {
		clear(w.blockedLinks)
		if w.rnd.IntN(2) == 0 {
			return
		}
		isolated := w.randomNode().id
		oneWay := w.rnd.IntN(3) == 0
		for _, id := range w.ids {
			w.blockedLinks[[2]uint64{isolated, id}] = true
			w.blockedLinks[[2]uint64{id, isolated}] = !oneWay
		}
	}
	if n := w.randomNode(); n.raft != nil && w.chance(0.002) && n.raft.Status().IsLeader {
		_ = n.raft.TransferLeader(w.randomNode().id)
		n.processReady()
	}
}

// changeConf proposes one configuration change. Successive calls grow the group to five voters, and then keep replacing
// members.
func (w *world) changeConf() {
	n := w.leader()
	if n == nil {
		return
	}
	c := n.raft.Status().Conf
	voter := func() uint64 { return c.Voters[w.rnd.IntN(len(c.Voters))] }
	var changes []Change
	switch {
	case len(c.Learners) == 0 && len(w.ids) < 9:
		fresh := w.addNode()
		fresh.start(false)
		changes = []Change{{AddLearner, fresh.id}}
	case len(c.Learners) == 0:
		if len(c.Voters) > 3 {
			changes = []Change{{[]ChangeKind{Demote, Remove}[w.rnd.IntN(2)], voter()}}
		}
	case len(c.Voters) >= 5:
		changes = []Change{{Promote, c.Learners[0]}, {Remove, voter()}}
	default:
		changes = []Change{{Promote, c.Learners[0]}}
	}
	ticket, err := n.raft.ProposeConf(changes...)
	switch {
	case err == nil:
		n.pending[ticket] = pending{data: "change"}
	case changes == nil && errors.Is(err, ErrInvalidChange), errors.Is(err, ErrChangeInProgress),
		errors.Is(err, ErrLearnerBehind), errors.Is(err, ErrOverloaded):
	default:
		w.fail("node %d: %v", n.id, err)
	}
	n.processReady()
}

// leader returns the node that claims leadership in the highest term, or nil.
func (w *world) leader() *node {
	var best *node
	var term uint64
	for _, id := range w.ids {
		if n := w.nodes[id]; n.raft != nil {
			if s := n.raft.Status(); s.IsLeader && s.Term > term {
				best, term = n, s.Term
			}
		}
	}
	return best
}

// settle stops all faults and waits until every node has caught up.
func (w *world) settle() {
	w.f = faults{}
	clear(w.blockedLinks)
	for _, id := range w.ids {
		w.nodes[id].syncTicks = 0
		if n := w.nodes[id]; n.raft == nil {
			n.start(false)
		} else {
			n.paused = false
		}
	}
	last := ""
	for i := range 40000 {
		w.deliver()
		w.deliver()
		if i%2 == 0 {
			n := w.randomNode()
			n.tick()
			n.processReady()
		}
		if i%200 != 0 {
			continue
		}
		l := w.leader()
		if l == nil {
			continue
		}
		if !w.acked[last] {
			last = fmt.Sprintf("p%d", w.proposed)
			l.propose()
			l.processReady()
		} else if w.settled(l) {
			return
		}
	}
	for _, id := range w.ids {
		w.t.Logf("%d: %+v", id, w.nodes[id].raft.Status())
	}
	w.fail("the group did not converge")
}

// settled reports whether every member of the leader's group has caught up with it.
func (w *world) settled(l *node) bool {
	s := l.raft.Status()
	if s.Conf.Joint() {
		return false
	}
	for _, id := range slices.Concat(s.Conf.Voters, s.Conf.Learners) {
		n := w.nodes[id]
		if n.m.last != w.highest || n.m.chain != w.chain[w.highest] || n.raft.Status().Leader != l.id {
			return false
		}
		for _, p := range n.pending {
			if p.data == "read" {
				return false
			}
		}
	}
	return true
}

func (w *world) run(steps int) stats {
	for range steps {
		w.step()
	}
	w.settle()
	for data := range w.acked {
		if at := w.appliedAt[data]; at == 0 || at > w.highest {
			w.fail("%s was acknowledged but lost", data)
		}
	}
	return w.stats
}

// TestSeeds simulates a group that grows from one voter to five and keeps replacing members, under message loss,
// duplication and reordering, partitions, pauses, and crashes that tear the log.
func TestSeeds(t *testing.T) {
	slowtest.Skip(t)
	var total stats
	for i := range uint64(*seeds) {
		seed := *firstSeed + i
		s := newWorld(t, seed, faultsOf(seed)).run(2500)
		total.Crashes += s.Crashes
		total.Torn += s.Torn
		total.Restored += s.Restored
		total.Changes += s.Changes
		total.Joint += s.Joint
		total.Acked += s.Acked
		total.Dropped += s.Dropped
		total.Unknown += s.Unknown
		total.Reads += s.Reads
		total.Terms += s.Terms
		total.MaxVoters = max(total.MaxVoters, s.MaxVoters)
	}
	t.Logf("%+v", total)
	if *seeds >= 200 &&
		(total.Crashes < 200 || total.Torn == 0 || total.Restored < 500 || total.Changes < 1000 || total.Joint == 0 ||
			total.Dropped == 0 || total.Reads < 1000 || total.Terms < 500 || total.MaxVoters < 5) {
		t.Error("the seeds did not cover all scenarios")
	}
}
