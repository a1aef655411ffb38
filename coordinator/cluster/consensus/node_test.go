package consensus

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupedb/troupe/coordinator/cluster/consensus/wal"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// newFaultFreeWorld returns a world without faults, with voters 1 to n.
func newFaultFreeWorld(t testing.TB, n int) *world {
	w := newWorld(t, 1, faults{})
	w.runUntil("a leader", func() bool { return w.leader() != nil && w.leader().raft.Status().Settled })
	for id := uint64(2); id <= uint64(n); id++ {
		w.addNode().start(false)
		w.mustChangeConf(Change{AddLearner, id})
		w.mustChangeConf(Change{Promote, id})
	}
	return w
}

func (w *world) runUntil(what string, ok func() bool) {
	w.t.Helper()
	for i := 0; !ok(); i++ {
		if i > 20000 {
			w.fail("timed out waiting for %s", what)
		}
		w.deliver()
		if n := w.randomNode(); n.raft != nil && !n.paused && i%4 == 0 {
			n.tick()
			n.processReady()
		}
	}
}

func (w *world) mustChangeConf(changes ...Change) {
	w.t.Helper()
	done := w.stats.Changes
	w.runUntil("the change", func() bool {
		if l := w.leader(); l != nil && w.stats.Changes == done {
			if ticket, err := l.raft.ProposeConf(changes...); err == nil {
				l.pending[ticket] = pending{data: "change"}
			}
			l.processReady()
		}
		return w.stats.Changes > done
	})
}

func (w *world) commitEntries(n int) {
	w.t.Helper()
	for range n {
		acked := len(w.acked)
		w.runUntil("an entry", func() bool {
			if l := w.leader(); l != nil && len(l.pending) == 0 && len(w.acked) == acked {
				l.propose()
				l.processReady()
			}
			return len(w.acked) > acked
		})
	}
}

// TestReplaceVoter replaces one of five voters in a single configuration change, and then demotes the new voter.
func TestReplaceVoter(t *testing.T) {
	w := newFaultFreeWorld(t, 5)
	w.commitEntries(3)
	replaced := w.leader().id%5 + 1
	w.nodes[replaced].crash()
	w.addNode().start(false)
	w.mustChangeConf(Change{AddLearner, 6})
	w.runUntil("the learner to catch up", func() bool { return w.nodes[6].m.last == w.highest })
	if s := w.nodes[6].raft.Status(); !slices.Equal(s.Conf.Learners, []uint64{6}) || s.Conf.IsVoter(6) {
		t.Fatalf("unexpected configuration: %+v", s.Conf)
	}
	w.mustChangeConf(Change{Promote, 6}, Change{Remove, replaced})
	c := w.leader().raft.Status().Conf
	if len(c.Voters) != 5 || c.Joint() || c.Contains(replaced) || !c.IsVoter(6) || len(c.Learners) > 0 {
		t.Fatalf("unexpected configuration: %+v", c)
	}
	w.mustChangeConf(Change{Demote, 6})
	if c := w.leader().raft.Status().Conf; !slices.Equal(c.Learners, []uint64{6}) || len(c.Voters) != 4 {
		t.Fatalf("unexpected configuration: %+v", c)
	}
	w.settle()
}

// TestPeerStaysActiveAcrossQuorumCheck verifies that a responsive learner never looks inactive. The controller runs
// right after a tick, and would otherwise fail to promote it whenever that tick had checked the quorum.
func TestPeerStaysActiveAcrossQuorumCheck(t *testing.T) {
	w := newFaultFreeWorld(t, 1)
	w.addNode().start(false)
	w.mustChangeConf(Change{AddLearner, 2})
	l := w.leader()
	for tick := range 3 * l.raft.cfg.ElectionTicks {
		w.runUntil("the learner to respond", func() bool {
			return l.raft.upToDate(2) && l.raft.node.Status().Progress[2].RecentActive
		})
		l.raft.Tick()
		if !l.raft.upToDate(2) {
			t.Fatalf("the learner cannot be promoted after tick %d", tick)
		}
		l.processReady()
	}
}

func TestRefusedChanges(t *testing.T) {
	w := newFaultFreeWorld(t, 2)
	w.addNode().start(false)
	w.nodes[3].paused = true
	w.mustChangeConf(Change{AddLearner, 3})
	l := w.leader()
	follower := w.nodes[3-l.id]
	for _, c := range []struct {
		on      *node
		changes []Change
		err     error
	}{
		{l, nil, ErrInvalidChange},
		{l, []Change{{Promote, 3}}, ErrLearnerBehind},
		{l, []Change{{Promote, 4}}, ErrInvalidChange},
		{l, []Change{{AddLearner, 1}}, ErrInvalidChange},
		{l, []Change{{AddVoter, 2}}, ErrInvalidChange},
		{l, []Change{{AddLearner, 0}}, ErrInvalidChange},
		{l, []Change{{Demote, 3}}, ErrInvalidChange},
		{l, []Change{{Remove, 9}}, ErrInvalidChange},
		{l, []Change{{Remove, 1}, {Remove, 2}}, ErrInvalidChange},
		{l, []Change{{Remove, 1}, {Demote, 1}}, ErrInvalidChange},
		{l, []Change{{9, 1}}, ErrInvalidChange},
		{follower, []Change{{AddLearner, 4}}, &NotLeaderError{l.id}},
	} {
		_, err := c.on.raft.ProposeConf(c.changes...)
		var notLeader *NotLeaderError
		if !errors.Is(err, c.err) && !(errors.As(err, &notLeader) && notLeader.Leader == l.id && c.on == follower) {
			t.Errorf("%v: %v", c.changes, err)
		}
	}
	if _, err := l.raft.ProposeConf(Change{AddLearner, 4}); err != nil {
		t.Fatal(err)
	}
	if _, err := l.raft.ProposeConf(Change{AddLearner, 5}); !errors.Is(err, ErrChangeInProgress) {
		t.Fatal(err)
	}
	for _, data := range [][]byte{nil, make([]byte, MaxProposal+1)} {
		if _, err := l.raft.Propose(data); err == nil {
			t.Errorf("a proposal of %d bytes was accepted", len(data))
		}
	}
	if err := l.raft.TransferLeader(3); !errors.Is(err, ErrInvalidChange) {
		t.Error(err)
	}
}

// TestLostSnapshot verifies that a snapshot that is silently lost is sent again.
func TestLostSnapshot(t *testing.T) {
	w := newFaultFreeWorld(t, 1)
	w.commitEntries(60) // The start of the log is compacted away.
	w.addNode().start(false)
	w.blockedLinks[[2]uint64{1, 2}] = true
	w.mustChangeConf(Change{AddLearner, 2})
	l := w.nodes[1]
	for range 100 {
		l.raft.Tick()
		l.processReady()
	}
	clear(w.blockedLinks)
	w.runUntil("the snapshot", func() bool { return w.nodes[2].m.last == w.highest })
	if w.stats.Restored == 0 || w.nodes[2].raft.Status().Snapshot == 0 {
		t.Fatalf("the learner did not restore a snapshot: %+v", w.nodes[2].raft.Status())
	}
}

// TestReadAfterRestart restarts a sole voter whose commit index was not synced. It must serve no read, for itself or
// for a learner, until it has applied everything that it acknowledged before the restart.
func TestReadAfterRestart(t *testing.T) {
	for seed := range uint64(20) {
		w := newFaultFreeWorld(t, 1)
		w.addNode().start(false)
		w.mustChangeConf(Change{AddLearner, 2})
		w.commitEntries(5)
		w.nodes[1].fs = w.nodes[1].fs.AfterPowerLoss(seed)
		w.nodes[1].start(false)
		w.net = nil
		for range 3 { // Read at each stage of the restart.
			w.nodes[1].read()
			w.nodes[2].read()
			if w.nodes[1].raft.HasReady() {
				break
			}
			w.nodes[1].raft.Tick()
		}
		reads := w.stats.Reads
		w.runUntil("the reads", func() bool {
			return w.stats.Reads > reads && len(w.nodes[1].pending)+len(w.nodes[2].pending) == 0
		})
	}
}

func TestIdleLearnerGetsFewHeartbeats(t *testing.T) {
	const voter, learner, timeouts = 2, 3, 6
	w := newFaultFreeWorld(t, 2)
	w.addNode().start(false)
	w.mustChangeConf(Change{AddLearner, learner})
	leader := w.leader()
	w.runUntil("the learner", func() bool { return w.nodes[learner].raft.Status().Applied == w.highest })
	// run ticks the leader for some election timeouts, and returns the number of messages that it sends to each node.
	run := func() map[uint64]int {
		sent := map[uint64]int{}
		for range timeouts * leader.raft.cfg.ElectionTicks {
			leader.raft.Tick()
			for leader.processReady(); len(w.net) > 0; w.deliver() {
				sent[w.net[0].to]++
			}
		}
		return sent
	}
	run()
	cfg, sent := &leader.raft.cfg, run()
	if sent[learner] != timeouts || sent[voter] != timeouts*cfg.ElectionTicks/cfg.HeartbeatTicks {
		t.Errorf("in %d election timeouts, the learner got %d messages and the voter %d",
			timeouts, sent[learner], sent[voter])
	}
	w.nodes[learner].crash()
	w.nodes[learner].start(false)
	run()
	if w.nodes[learner].raft.Status().Leader != leader.id {
		t.Error("a restarted learner has not found the leader")
	}
}

// TestLearnerReadAfterRestart sends a learner's read request before the restarted leader has caught up on its commit
// index. The read index must still cover every acknowledged entry.
func TestLearnerReadAfterRestart(t *testing.T) {
	w := newFaultFreeWorld(t, 1)
	w.addNode().start(false)
	w.mustChangeConf(Change{AddLearner, 2})
	w.commitEntries(5)
	n := w.nodes[1]
	n.crash()
	n.start(false)
	request, err := proto.Marshal(&pb.Message{Type: pb.MsgReadIndex.Enum(), From: proto.Uint64(2), To: proto.Uint64(1),
		Entries: []*pb.Entry{{Data: []byte("question")}}})
	if err != nil {
		t.Fatal(err)
	}
	responses := 0
	for i := 0; i < 100 && responses == 0; i++ {
		if !n.raft.HasReady() {
			n.tick()
			continue
		}
		for _, msg := range saveReady(t, n.raft, n.log).Messages {
			m := &pb.Message{}
			if proto.Unmarshal(msg.Data, m) == nil && m.GetType() == pb.MsgReadIndexResp {
				if responses++; m.GetIndex() < w.highest {
					t.Fatalf("read index is %d, but %d was acknowledged", m.GetIndex(), w.highest)
				}
			}
		}
		if err := n.raft.Step(request); err != nil {
			t.Fatal(err)
		}
	}
	if responses == 0 {
		t.Fatal("no response to the read")
	}
}

// saveReady returns the next Ready, whose updates it has saved.
func saveReady(t *testing.T, r *RaftMember, log *wal.Log) Ready {
	t.Helper()
	rd, err := r.Ready()
	if err == nil && rd.Save != nil {
		err = log.Save(rd.Save...)
		r.Saved()
	}
	if err != nil {
		t.Fatal(err)
	}
	return rd
}

type growingMachine struct{ size int }

func (b *growingMachine) Apply(_ uint64, data []byte) { b.size += len(data) }
func (b *growingMachine) Snapshot() []byte            { return make([]byte, b.size) }
func (b *growingMachine) Restore(data []byte) error   { b.size = len(data); return nil }

// TestOversizedSnapshot verifies that the log is not compacted while the state machine is too large for a snapshot.
func TestOversizedSnapshot(t *testing.T) {
	log, err := wal.Open(vfs.NewMemory())
	if err != nil {
		t.Fatal(err)
	}
	state, initial, err := Bootstrap(1, nil)
	if err == nil {
		err = log.Save(initial)
	}
	if err != nil {
		t.Fatal(err)
	}
	m := &growingMachine{}
	r, err := New(Config{ID: 1, Machine: m, State: state, SnapshotEvery: 2, KeepEntries: 1})
	if err != nil {
		t.Fatal(err)
	}
	r.Tick()
	for range MaxSnapshot/(MaxProposal/2) + 4 {
		for r.HasReady() {
			saveReady(t, r, log)
		}
		if _, err := r.Propose(make([]byte, MaxProposal/2)); err != nil {
			t.Fatal(err)
		}
	}
	s := r.Status()
	if s.Oversize == 0 || s.Snapshot == 1 || s.Applied-s.Snapshot < 3 || m.size <= MaxSnapshot {
		t.Fatalf("%+v, %d bytes", s, m.size)
	}
	if _, _, err := Bootstrap(1, make([]byte, MaxSnapshot+1)); !errors.Is(err, ErrTooLarge) {
		t.Fatal(err)
	}
}

// TestDamagedState verifies that New rejects an inconsistent saved state.
func TestDamagedState(t *testing.T) {
	state, _, _ := Bootstrap(1, (&machine{}).Snapshot())
	entry := func(i uint64) wal.Entry { return wal.Entry{Index: i, Term: 1} }
	for name, damage := range map[string]func(*wal.State){
		"gap":      func(s *wal.State) { s.Entries = []wal.Entry{entry(3)} },
		"commit":   func(s *wal.State) { s.Commit = 2 },
		"short":    func(s *wal.State) { s.Snapshot.Index, s.Entries = 9, []wal.Entry{entry(4), entry(5)} },
		"conf":     func(s *wal.State) { s.Snapshot.Conf = []byte{0xff} },
		"snapshot": func(s *wal.State) { s.Snapshot.Data = nil },
	} {
		s := state
		damage(&s)
		if _, err := New(Config{ID: 1, Machine: &machine{w: &world{t: t}}, State: s}); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// TestDeterminism verifies that a node's behavior depends only on its inputs.
func TestDeterminism(t *testing.T) {
	for seed := uint64(1); seed <= 8; seed++ {
		a, b := newWorld(t, seed, faultsOf(seed)), newWorld(t, seed, faultsOf(seed))
		for range 1500 {
			a.step()
			b.step()
			if !slices.EqualFunc(a.net, b.net, func(x, y envelope) bool {
				return x.to == y.to && bytes.Equal(x.data, y.data)
			}) {
				t.Fatalf("seed %d: two runs diverged", seed)
			}
		}
		if a.stats != b.stats {
			t.Fatalf("seed %d: %+v, %+v", seed, a.stats, b.stats)
		}
	}
}

// sampleMessages returns one sample of each message type that nodes send.
func sampleMessages(f *testing.F) [][]byte {
	w := newFaultFreeWorld(f, 3)
	w.commitEntries(70)
	seen := map[pb.MessageType]bool{}
	var samples [][]byte
	w.f = faults{drop: 0.05, change: 0.02, crash: 0.002}
	for range 3000 {
		w.step()
		for _, e := range w.net {
			m := &pb.Message{}
			if proto.Unmarshal(e.data, m) == nil && !seen[m.GetType()] {
				seen[m.GetType()] = true
				samples = append(samples, e.data)
			}
		}
	}
	return samples
}

// FuzzValidate verifies that validate never panics. Well-formed but malicious messages are out of scope, because nodes
// trust each other.
func FuzzValidate(f *testing.F) {
	for _, m := range sampleMessages(f) {
		f.Add(m)
	}
	w := newFaultFreeWorld(f, 3)
	w.commitEntries(10)
	f.Fuzz(func(t *testing.T, msg []byte) {
		for id := range uint64(3) {
			m := &pb.Message{}
			if proto.Unmarshal(msg, m) == nil {
				m.To = proto.Uint64(id + 1)
				_ = w.nodes[id+1].raft.validate(m)
			}
		}
	})
}

// stateless is a state machine that ignores all entries.
type stateless struct{}

func (stateless) Apply(uint64, []byte) {}
func (stateless) Snapshot() []byte     { return nil }
func (stateless) Restore([]byte) error { return nil }

func TestLogIsBoundedInBytes(t *testing.T) {
	disk := vfs.NewMemory()
	log, err := wal.Open(disk)
	if err != nil {
		t.Fatal(err)
	}
	state, initial, err := Bootstrap(1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := log.Save(initial); err != nil {
		t.Fatal(err)
	}
	r, err := New(Config{ID: 1, Machine: stateless{}, State: state})
	if err != nil {
		t.Fatal(err)
	}
	r.Tick()
	const size, limit = 500 << 10, 6 << 20
	for range 60 {
		for r.HasReady() {
			saveReady(t, r, log)
		}
		s, onDisk := r.Status(), 0
		names, _ := disk.List()
		for _, name := range names {
			b, _ := disk.ReadFile(name)
			onDisk += len(b)
		}
		if (s.Last+1-s.First)*size > limit || s.LogBytes > limit || onDisk > limit {
			t.Fatalf("the log has entries %d to %d, with %d bytes in memory and %d on disk",
				s.First, s.Last, s.LogBytes, onDisk)
		}
		if _, err := r.Propose(make([]byte, size)); err != nil {
			t.Fatal(err)
		}
	}
}

// TestReadAcrossElection verifies that a follower's read does not wait for a retry after a new leader has taken over.
func TestReadAcrossElection(t *testing.T) {
	w := newFaultFreeWorld(t, 3)
	for range 10 {
		old := w.leader()
		old.crash()
		var follower *node
		w.runUntil("a follower of a new leader", func() bool {
			for _, n := range w.nodes {
				if l := w.leader(); l != nil && n != l && n != old && n.raft.Status().Leader == l.raft.Status().ID {
					follower = n
				}
			}
			return follower != nil
		})
		follower.read()
		follower.processReady()
		for i := 0; len(follower.pending) > 0; i++ { // No node's clock advances.
			if i > 1000 {
				t.Fatal("the read needs a retry")
			}
			w.deliver()
			w.leader().processReady()
			follower.processReady()
		}
		old.start(false)
		w.commitEntries(1)
	}
}
