package catalog

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
)

func TestLease(t *testing.T) {
	var l Lease
	valid := func(now int64, want bool) {
		t.Helper()
		if l.Valid(now) != want {
			t.Errorf("Valid(%d) = %v", now, !want)
		}
	}
	valid(0, false)
	l.Sent(1, 100)
	valid(100, false)
	l.Acked(0, 0)
	l.Acked(2, 0)
	valid(100, false)
	l.Acked(1, 0)
	valid(100+LeaseDuration-1, true)
	valid(100+LeaseDuration, false)
	if until, ok := l.Until(); !ok || until != 100+LeaseDuration {
		t.Error(until, ok)
	}
	// The lease runs from the send time, and an older acknowledgement does not shorten it.
	l.Sent(2, 400)
	l.Sent(3, 700)
	l.Acked(3, 0)
	l.Acked(2, 0)
	valid(700+LeaseDuration-1, true)
	valid(700+LeaseDuration, false)
	// A heartbeat is forgotten after maxPendingHeartbeats newer ones.
	l.Sent(4, 5000)
	for seq := uint64(5); seq < 5+maxPendingHeartbeats; seq++ {
		l.Sent(seq, 5000+int64(seq))
	}
	l.Acked(4, 0)
	valid(5001, false)
	l.Drop()
	l.Acked(6, 0)
	valid(5007, false)
	if maxPendingHeartbeats*HeartbeatInterval <= LeaseDuration {
		t.Error("heartbeats are forgotten while they could still renew the lease")
	}
}

// TestLeaseWaitsForEpoch verifies that a lease takes effect only once its epoch is applied, because the unapplied
// entries may reassign the node's shards.
func TestLeaseWaitsForEpoch(t *testing.T) {
	var l Lease
	l.Applied(5)
	l.Sent(1, 100)
	l.Sent(2, 400)
	l.Acked(1, 7)
	l.Acked(2, 8)
	if l.Valid(400) {
		t.Error("an acknowledgement at epoch 7 is valid at epoch 5")
	}
	l.Applied(7)
	if until, ok := l.Until(); !ok || until != 100+LeaseDuration {
		t.Error(until, ok)
	}
	l.Applied(9)
	if until, _ := l.Until(); until != 400+LeaseDuration {
		t.Error(until)
	}
}

func TestLeaseManager(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a", "b")
	var lm LeaseManager
	var loads Loads
	tick := func(now int64, want string) []*Entry {
		t.Helper()
		entries := lm.Tick(s, &loads, now, 1000+now)
		got := ""
		for _, e := range entries {
			got += fmt.Sprintf("%v ", e.GetChange())
		}
		if wants := map[string]int{"": 0, "lead": 1, "down": 1, "up": 1}; len(entries) != wants[want] {
			t.Fatalf("at %d: got %q, want %q", now, got, want)
		}
		for _, e := range entries {
			if matches := map[string]bool{"lead": e.GetLead() != nil, "down": e.GetDown() != nil,
				"up": e.GetUp() != nil}; !matches[want] {
				t.Fatalf("at %d: got %q, want %q", now, got, want)
			}
		}
		return entries
	}
	heartbeat := func(l string, incarnation uint64, now int64, want HeartbeatResponse) {
		t.Helper()
		if got := lm.Heartbeat(s, id(l), incarnation, now); got != want {
			t.Fatalf("at %d: response to %s is %d, want %d", now, l, got, want)
		}
	}
	tick(1, "")
	heartbeat("a", 1, 1, NoResponse)
	lm.BecomeLeader(s, 4, 10)
	lead := tick(10, "lead")
	heartbeat("a", 1, 11, NoResponse) // A Down entry from the previous leader may still be applied.
	tick(12, "")
	tick(10+reproposeInterval, "lead")
	apply(lead[0])
	tick(1100, "")
	heartbeat("a", 1, 1100, Ack)
	heartbeat("e", 1, 1100, UnknownIncarnation)
	heartbeat("a", 2, 1100, UnknownIncarnation)
	heartbeat("b", 1, 1200, Ack)
	loads.Report(s, id("a"), 1, []ShardLoad{sized(0, 7, 70), sized(5, 1, 1)})
	loads.Report(s, id("a"), 2, []ShardLoad{sized(0, 8, 70)})
	loads.Report(s, id("b"), 1, []ShardLoad{sized(0, 9, 70)})
	tick(1100+DownAfter-1, "")
	down := tick(1100+DownAfter, "down")
	if d := down[0].GetDown(); string(d.GetId()) != id("a") || d.GetAt() != 1000+1100+DownAfter ||
		len(d.GetKeys()) != 1 || d.GetKeys()[0].GetKeys() != 7 {
		t.Errorf("unexpected Down entry: %v", down)
	}
	// While the Down entry is in flight, heartbeats do not renew the lease.
	heartbeat("a", 1, 3601, NoResponse)
	heartbeat("b", 1, 3601, Ack)
	tick(3602, "")
	tick(3600+reproposeInterval, "down")
	heartbeat("a", 1, 4601, NoResponse)
	apply(down[0])
	heartbeat("b", 1, 4700, Ack)
	up := tick(4700, "up")
	heartbeat("a", 1, 4701, NoResponse)
	tick(4702, "")
	apply(up[0])
	heartbeat("a", 1, 4703, Ack)
	// A new incarnation gets a fresh lease, even if a Down entry for its predecessor is in flight.
	heartbeat("b", 1, 7300, Ack)
	down = tick(4703+DownAfter+100, "down")
	apply(rejoinEntry("a", 2, 'a', nil, 0))
	if r := apply(down[0]); r.Refused != StaleIncarnation {
		t.Errorf("got %+v, want StaleIncarnation", r)
	}
	heartbeat("a", 2, 7304, Ack)
	tick(7305, "")
	// Another node becomes the leader.
	apply(NewLead(5))
	heartbeat("a", 2, 7306, NoResponse)
	tick(99999, "")
	lm.StepDown()
	heartbeat("a", 2, 7307, NoResponse)
}

// TestOldHeartbeatsDoNotMarkUp verifies that a down member stays down without a recent heartbeat.
func TestOldHeartbeatsDoNotMarkUp(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a")
	var lm LeaseManager
	apply(NewLead(1))
	apply(NewDown(s.ByID(id("a")), 1, nil, 0))
	lm.BecomeLeader(s, 1, 5000)
	if e := lm.Tick(s, nil, 5001, 0); len(e) != 0 {
		t.Errorf("unexpected proposals: %v", e)
	}
	lm.Heartbeat(s, id("a"), 1, 5002)
	if e := lm.Tick(s, nil, 5002+maxHeartbeatAge, 0); len(e) != 0 {
		t.Errorf("unexpected proposals: %v", e)
	}
	lm.Heartbeat(s, id("a"), 1, 9000)
	if e := lm.Tick(s, nil, 9001, 0); len(e) != 1 || e[0].GetUp() == nil {
		t.Errorf("unexpected proposals: %v", e)
	}
}

// leaseWorld simulates leases and leader changes. Its time is in milliseconds, and each node's clock runs at a
// different rate relative to it. Messages are delayed or lost, and a former leader's entry may be applied long after a
// new leader is elected.
type leaseWorld struct {
	t         *testing.T
	rng       *rand.Rand
	now       int64
	s         *State
	nodes     []*leaseNode // the latest incarnation of each of the three members, followed by older incarnations
	leader    int          // index into nodes, or -1
	term      uint64
	due       map[int64][]func()
	faultFree bool
	joins     [3]*Entry // the join entries of the latest incarnations
}

type leaseNode struct {
	member       string
	incarnation  uint64
	ended        bool
	applied      uint64 // the latest epoch that the node has applied
	rate         float64
	offset       int64
	lease        Lease
	seq          uint64
	leases       LeaseManager
	unresponsive bool
}

func (n *leaseNode) clock(now int64) int64 { return n.offset + int64(float64(now)*n.rate) }

func (w *leaseWorld) deliverLater(f func()) {
	if !w.faultFree && w.rng.IntN(10) == 0 {
		return // The message is lost.
	}
	delay := 1 + w.rng.Int64N(40)
	if !w.faultFree && w.rng.IntN(5) == 0 {
		delay = 1 + w.rng.Int64N(3000)
	}
	w.due[w.now+delay] = append(w.due[w.now+delay], f)
}

func (w *leaseWorld) propose(e *Entry) {
	w.deliverLater(func() { w.s.Apply(w.s.Applied()+1, e.Encode()) })
}

// sendHeartbeat sends a heartbeat to the leader, which confirms its leadership before responding.
func (w *leaseWorld) sendHeartbeat(i int) {
	n, leader, term := w.nodes[i], w.leader, w.term
	n.seq++
	seq := n.seq
	n.lease.Sent(seq, n.clock(w.now))
	if leader < 0 || n.unresponsive {
		return
	}
	leads := func() bool { return w.leader == leader && w.term == term }
	w.deliverLater(func() { // The heartbeat arrives.
		w.deliverLater(func() { // The leadership check completes.
			if l := w.nodes[leader]; leads() &&
				l.leases.Heartbeat(w.s, n.member, n.incarnation, l.clock(w.now)) == Ack {
				epoch := w.s.Epoch()
				w.deliverLater(func() { n.lease.Acked(seq, epoch) })
			}
		})
	})
}

func (w *leaseWorld) elect(i int) {
	if w.leader >= 0 {
		w.nodes[w.leader].leases.StepDown()
	}
	w.leader = i
	w.term++
	w.nodes[i].leases.BecomeLeader(w.s, w.term, w.nodes[i].clock(w.now))
}

func (w *leaseWorld) step() {
	for _, f := range w.due[w.now] {
		f()
	}
	delete(w.due, w.now)
	if w.now%10 == 0 {
		w.tick()
	}
	for _, n := range w.nodes {
		if n.ended || !n.lease.Valid(n.clock(w.now)) {
			continue
		}
		switch m := w.s.ByID(n.member); {
		case m.Incarnation != n.incarnation:
			w.t.Fatalf("at %d: incarnation %d of %s is serving after being replaced by incarnation %d",
				w.now, n.incarnation, n.member[:1], m.Incarnation)
		case m.State == topology.Down:
			w.t.Fatalf("at %d: %s is serving while marked down", w.now, n.member[:1])
		case n.applied < m.livenessEpoch:
			w.t.Fatalf("at %d: %s is serving without knowing that it was marked down", w.now, n.member[:1])
		}
	}
	w.now++
}

// restart starts a new incarnation of node i. The old incarnation either ends or keeps running unnoticed. If it ends,
// the new incarnation may or may not know that.
func (w *leaseWorld) restart(i int) {
	old := w.nodes[i]
	next := *old
	next.incarnation = old.incarnation + 1
	next.lease, next.leases, next.unresponsive, next.applied = Lease{}, LeaseManager{}, false, 0
	w.nodes[i] = &next
	join := NewJoin(testMember(next.member[:1], next.incarnation, uint64(next.member[0])), nil, w.now)
	if old.ended = w.rng.IntN(2) == 0; old.ended {
		join.GetJoin().Ended = old.incarnation * w.rng.Uint64N(2)
	} else {
		w.nodes = append(w.nodes, old)
	}
	if w.leader == i {
		w.elect(i)
	}
	w.joins[i] = join
}

func (w *leaseWorld) tick() {
	if !w.faultFree && w.rng.IntN(400) == 0 {
		w.elect(w.rng.IntN(3))
	}
	if !w.faultFree && w.rng.IntN(600) == 0 && len(w.nodes) < 8 {
		w.restart(w.rng.IntN(3))
	}
	for i, join := range w.joins {
		if w.now%500 == 0 && join != nil && w.s.ByID(w.nodes[i].member).Incarnation != w.nodes[i].incarnation {
			w.propose(join)
		}
	}
	for i, n := range w.nodes {
		if n.ended {
			continue
		}
		if !w.faultFree && w.rng.IntN(300) == 0 {
			n.unresponsive = !n.unresponsive
		}
		if w.now/10%(HeartbeatInterval/10) == int64(i) {
			w.sendHeartbeat(i)
		}
		epoch := w.s.Epoch()
		w.deliverLater(func() { // The node applies the epoch after a delay.
			n.applied = max(n.applied, epoch)
			n.lease.Applied(epoch)
		})
	}
	if l := w.nodes[w.leader]; w.rng.IntN(5) == 0 {
		for _, e := range l.leases.Tick(w.s, nil, l.clock(w.now), 0) {
			w.propose(e)
			// The next leader may receive heartbeats from the node that the current leader is marking down.
			if e.GetDown() != nil && !w.faultFree && w.rng.IntN(3) == 0 {
				w.elect(w.rng.IntN(3))
				w.nodes[w.rng.IntN(len(w.nodes))].unresponsive = false
			}
		}
	}
}

// TestDownNodeNeverServes verifies that no node serves while it is marked down, in any order of events, and that all
// nodes are up once the faults stop.
func TestDownNodeNeverServes(t *testing.T) {
	slowtest.Skip(t)
	downs := 0
	for seed := range uint64(150) {
		rng := rand.New(rand.NewPCG(seed, 7))
		s, _ := bootstrapped(t, 3, "a", "b", "c")
		w := &leaseWorld{t: t, rng: rng, s: s, leader: -1, due: map[int64][]func(){}}
		for _, l := range []string{"a", "b", "c"} {
			rate := 0.9 + 0.2*rng.Float64() // 1.1/0.9 < DownAfter/LeaseDuration
			w.nodes = append(w.nodes, &leaseNode{member: id(l), incarnation: 1, rate: rate, offset: rng.Int64N(1e6)})
		}
		w.elect(0)
		for w.now < 40_000 {
			w.step()
			for _, n := range w.nodes {
				if s.ByID(n.member).State == topology.Down {
					downs++
				}
			}
		}
		w.faultFree = true
		for i, n := range w.nodes {
			n.unresponsive, n.ended = false, i >= len(w.joins)
		}
		for w.now < 50_000 {
			w.step()
		}
		for _, n := range w.nodes[:3] {
			if s.ByID(n.member).State != topology.Up || !n.lease.Valid(n.clock(w.now)) {
				t.Errorf("seed %d: %s is %v, lease valid = %v",
					seed, n.member[:1], s.ByID(n.member).State, n.lease.Valid(n.clock(w.now)))
			}
		}
	}
	if downs == 0 {
		t.Error("no node was ever marked down")
	}
}
