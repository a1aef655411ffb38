package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/troupedb/troupe/coordinator/cluster/consensus/wal"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// world is a simulated Raft group whose nodes, disks and network fail according to a seed.
type world struct {
	t    testing.TB
	rnd  *rand.Rand
	seed uint64
	f    faults

	nodes        map[uint64]*node
	ids          []uint64 // in order of creation
	net          []envelope
	blockedLinks map[[2]uint64]bool // one-way links that drop all messages

	// The history against which invariants are checked.
	chain     map[uint64]uint64 // digest of everything applied, by index
	highest   uint64            // the highest index applied by any node
	appliedAt map[string]uint64 // the index at which each proposal was applied
	leaders   map[uint64]uint64 // by term
	acked     map[string]bool
	dropped   map[string]bool
	proposed  int
	stats     stats
}

// faults holds the probability of each fault, per message or per step.
type faults struct{ drop, duplicate, crash, partition, pause, change, slowDisk float64 }

type stats struct {
	Crashes, Torn, Restored, Changes, Joint, Acked, Dropped, Unknown, Reads, Terms, MaxVoters int
}

type envelope struct {
	from, to uint64
	data     []byte
}

type node struct {
	w       *world
	id      uint64
	fs      *vfs.Memory
	log     *wal.Log
	raft    *RaftMember // nil while the node is down
	m       *machine
	paused  bool
	pending map[uint64]pending // by ticket

	saving      []wal.Update
	savingTicks int // the age of saving
	syncTicks   int // how long the disk takes to sync
}

// pending is a request in progress. data is "read", "change" or a proposal's data. For a read, index is the index that
// the read must observe.
type pending struct {
	data  string
	index uint64
}

// machine is a state machine whose state is a digest of all applied entries.
type machine struct {
	w           *world
	last, chain uint64
}

func digest(chain, index uint64, data []byte) uint64 {
	h := fnv.New64a()
	_ = binary.Write(h, binary.LittleEndian, []uint64{chain, index})
	_, _ = h.Write(data)
	return h.Sum64()
}

func (m *machine) Apply(index uint64, data []byte) {
	w := m.w
	if index <= m.last {
		w.fail("entry %d applied after %d", index, m.last)
	}
	if at, seen := w.appliedAt[string(data)]; seen && at != index {
		w.fail("%s applied at %d and at %d", data, at, index)
	}
	if w.dropped[string(data)] {
		w.fail("%s applied at %d after it was reported as dropped", data, index)
	}
	m.last, m.chain = index, digest(m.chain, index, data)
	if c, ok := w.chain[index]; ok && c != m.chain {
		w.fail("histories differ at %d", index)
	}
	w.chain[index], w.appliedAt[string(data)] = m.chain, index
	w.highest = max(w.highest, index)
}

func (m *machine) Snapshot() []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, m.last), m.chain)
}

func (m *machine) Restore(data []byte) error {
	if len(data) != 16 {
		return errors.New("invalid snapshot")
	}
	m.last, m.chain = binary.LittleEndian.Uint64(data), binary.LittleEndian.Uint64(data[8:])
	if c := m.w.chain[m.last]; c != m.chain {
		m.w.fail("restored a state at index %d that no node ever had", m.last)
	}
	m.w.stats.Restored++
	return nil
}

func newWorld(t testing.TB, seed uint64, f faults) *world {
	w := &world{t: t, seed: seed, rnd: rand.New(rand.NewPCG(seed, 7)), f: f,
		nodes: map[uint64]*node{}, blockedLinks: map[[2]uint64]bool{}, chain: map[uint64]uint64{},
		appliedAt: map[string]uint64{},
		leaders:   map[uint64]uint64{}, acked: map[string]bool{}, dropped: map[string]bool{}}
	w.addNode().start(true)
	return w
}

func (w *world) fail(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("seed %d: %s", w.seed, fmt.Sprintf(format, args...))
}

func (w *world) chance(p float64) bool { return w.rnd.Float64() < p }

func (w *world) addNode() *node {
	n := &node{w: w, id: uint64(len(w.ids) + 1), fs: vfs.NewMemory()}
	w.ids = append(w.ids, n.id)
	w.nodes[n.id] = n
	return n
}

func (w *world) randomNode() *node { return w.nodes[w.ids[w.rnd.IntN(len(w.ids))]] }

// start starts a node from its disk.
func (n *node) start(bootstrap bool) {
	w := n.w
	log, err := wal.Open(n.fs)
	if err != nil {
		w.fail("node %d: %v", n.id, err)
	}
	w.stats.Torn += int(min(log.Truncated(), 1))
	state, err := log.Load()
	n.m = &machine{w: w}
	if bootstrap && err == nil {
		var u wal.Update
		if state, u, err = Bootstrap(n.id, n.m.Snapshot()); err == nil {
			err = log.Save(u)
		}
	}
	if err == nil {
		n.raft, err = New(Config{
			ID: n.id, Machine: n.m, State: state, Seed: w.rnd.Uint64(), SnapshotEvery: 25, KeepEntries: 6,
		})
	}
	if err != nil {
		w.fail("node %d: %v", n.id, err)
	}
	n.log, n.pending, n.paused, n.saving = log, map[uint64]pending{}, false, nil
}

// crash discards the node's memory and its unsynced writes.
func (n *node) crash() {
	n.w.stats.Crashes++
	n.fs = n.fs.AfterPowerLoss(n.w.rnd.Uint64())
	n.raft, n.log, n.m = nil, nil, nil
}

// processReady handles all pending Ready batches, and may crash the node between any two steps.
func (n *node) processReady() {
	w := n.w
	for n.finishSave(); n.raft != nil && n.raft.HasReady(); n.finishSave() {
		rd, err := n.raft.Ready()
		if err != nil {
			w.fail("node %d: %v", n.id, err)
		}
		w.send(n.id, rd.Messages)
		n.checkOutcomes(rd.Outcomes)
		n.checkLeadership()
		if rd.Save != nil {
			n.saving, n.savingTicks = rd.Save, 0
		}
		if w.chance(w.f.crash) {
			n.crash()
		}
	}
}

func (n *node) tick() {
	n.savingTicks++
	n.raft.Tick()
}

// finishSave completes the save in progress, unless the disk is still busy with it.
func (n *node) finishSave() {
	syncs := slices.ContainsFunc(n.saving, func(u wal.Update) bool { return u.Sync })
	if n.raft == nil || n.saving == nil || syncs && n.savingTicks < n.syncTicks || !n.save(n.saving) {
		return
	}
	n.saving = nil
	n.raft.Saved()
	if n.w.chance(n.w.f.crash) {
		n.crash()
	}
}

// save writes updates, and may crash partway through, leaving a torn record on disk.
func (n *node) save(updates []wal.Update) bool {
	w := n.w
	crash, steps := w.chance(4*w.f.crash), w.rnd.IntN(4)
	n.fs.Fail = func(string, string) error {
		if steps--; crash && steps < 0 {
			return errCrash
		}
		return nil
	}
	err := n.log.Save(updates...)
	if err != nil && !errors.Is(err, errCrash) {
		w.fail("node %d: %v", n.id, err)
	}
	if err != nil {
		n.crash()
	}
	return err == nil
}

var errCrash = errors.New("crash")

func (n *node) checkOutcomes(outcomes []Outcome) {
	w := n.w
	for _, o := range outcomes {
		p, ok := n.pending[o.Ticket]
		if !ok {
			w.fail("node %d: outcome for an unknown ticket", n.id)
		}
		delete(n.pending, o.Ticket)
		switch {
		case p.data == "read":
			w.stats.Reads++
			if o.Err != nil || n.m.last < p.index {
				w.fail("node %d: read at index %d, but %d was applied before it started (%v)",
					n.id, n.m.last, p.index, o.Err)
			}
		case p.data == "change":
			if o.Err == nil {
				w.stats.Changes++
			}
		case o.Err == nil:
			w.stats.Acked++
			w.acked[p.data] = true
			if at := w.appliedAt[p.data]; at == 0 || at > n.m.last {
				w.fail("node %d acknowledged %s, which was applied at %d", n.id, p.data, at)
			}
		case errors.Is(o.Err, ErrDropped):
			w.stats.Dropped++
			w.dropped[p.data] = true
			if w.appliedAt[p.data] != 0 {
				w.fail("node %d: %s was reported as dropped but was applied at %d", n.id, p.data, w.appliedAt[p.data])
			}
		default:
			w.stats.Unknown++
		}
	}
}

func (n *node) checkLeadership() {
	s, w := n.raft.Status(), n.w
	if !s.IsLeader {
		return
	}
	if l := w.leaders[s.Term]; l != 0 && l != n.id {
		w.fail("nodes %d and %d both lead in term %d", l, n.id, s.Term)
	}
	w.leaders[s.Term] = n.id
	w.stats.Terms = len(w.leaders)
	if s.Conf.Joint() {
		w.stats.Joint++
	}
	w.stats.MaxVoters = max(w.stats.MaxVoters, len(s.Conf.Voters))
}

func (w *world) send(from uint64, msgs []Message) {
	for _, m := range msgs {
		w.net = append(w.net, envelope{from, m.To, m.Data})
	}
	for len(w.net) > 400 {
		w.net = slices.Delete(w.net, 0, 1)
	}
}

// deliver delivers, drops or duplicates one of the oldest messages.
func (w *world) deliver() {
	if len(w.net) == 0 {
		return
	}
	i := 0
	if w.f.drop > 0 {
		i = w.rnd.IntN(min(len(w.net), 8))
	}
	e := w.net[i]
	if !w.chance(w.f.duplicate) {
		w.net = slices.Delete(w.net, i, i+1)
	}
	n := w.nodes[e.to]
	if n == nil || n.raft == nil || n.paused || w.blockedLinks[[2]uint64{e.from, e.to}] || w.chance(w.f.drop) {
		return
	}
	if err := n.raft.Step(e.data); err != nil {
		w.fail("node %d: from %d: %v", n.id, e.from, err)
	}
	n.processReady()
}
