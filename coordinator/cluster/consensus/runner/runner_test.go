package runner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
	"github.com/troupedb/troupe/coordinator/cluster/consensus/wal"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

const testTimeout = 30 * time.Second

// list is a state machine that stores every applied entry.
type list struct {
	mu      sync.Mutex
	entries []string
}

func (l *list) Apply(_ uint64, data []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if string(data) == "panic" {
		panic("injected panic")
	}
	l.entries = append(l.entries, string(data))
}

func (l *list) Snapshot() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	b, _ := json.Marshal(l.entries)
	return b
}

func (l *list) Restore(data []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = nil
	return json.Unmarshal(data, &l.entries)
}

func (l *list) values() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.entries)
}

// cluster is a set of runners in one process, on a network that can be partitioned.
type cluster struct {
	t           *testing.T
	mu          sync.Mutex
	nodes       map[uint64]*member
	partitioned map[uint64]bool
	starts      uint64
}

type member struct {
	*Runner
	fs      *vfs.Memory
	log     *wal.Log
	machine *list
	leaders chan uint64 // the leaders reported to Observe
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, nodes: map[uint64]*member{}, partitioned: map[uint64]bool{}}
	t.Cleanup(func() {
		for _, m := range c.nodes {
			m.Stop()
		}
	})
	return c
}

func (c *cluster) send(from, to uint64, msg []byte) {
	c.mu.Lock()
	m, cut := c.nodes[to], c.partitioned[from] || c.partitioned[to]
	c.mu.Unlock()
	if m != nil && !cut {
		m.Step(msg)
	}
}

func (c *cluster) start(id uint64, fs *vfs.Memory, bootstrap bool) *member {
	c.t.Helper()
	log, err := wal.Open(fs)
	if err != nil {
		c.t.Fatal(err)
	}
	c.starts++
	m := &member{fs: fs, log: log, machine: &list{}, leaders: make(chan uint64, 1000)}
	m.Runner, err = Start(Config{
		Clock: clock.System(),
		Log:   log, Bootstrap: bootstrap, Tick: 15 * time.Millisecond,
		Node: consensus.Config{ID: id, Machine: m.machine, Seed: id<<32 + c.starts, SnapshotEvery: 40, KeepEntries: 10},
		Send: func(to uint64, msg []byte) { c.send(id, to, msg) },
		Observe: func(s consensus.Status) {
			select {
			case m.leaders <- s.Leader:
			default:
			}
		},
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.mu.Lock()
	c.nodes[id] = m
	delete(c.partitioned, id)
	c.mu.Unlock()
	return m
}

// partition disconnects a node from the network, or reconnects it.
func (c *cluster) partition(id uint64, partitioned bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.partitioned[id] = partitioned
}

// kill simulates a power failure on a node, and returns what remains on its disk.
func (c *cluster) kill(id uint64) *vfs.Memory {
	c.partition(id, true)
	m := c.nodes[id]
	m.Stop()
	return m.fs.AfterPowerLoss(id)
}

func (c *cluster) wait(what string, ok func() bool) {
	c.t.Helper()
	for end := time.Now().Add(testTimeout); !ok(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(end) {
			for id, m := range c.nodes {
				c.t.Logf("%d: %+v, %v", id, m.Status(), m.Err())
			}
			c.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// leader waits for a settled leader that is not partitioned.
func (c *cluster) leader() (id uint64) {
	c.t.Helper()
	c.wait("a leader", func() bool {
		for i, m := range c.nodes {
			if s := m.Status(); s.Settled && !c.partitioned[i] && m.Err() == nil {
				id = i
				return true
			}
		}
		return false
	})
	return id
}

func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

// propose retries a proposal at the current leader until it is applied.
func (c *cluster) propose(data string) {
	c.t.Helper()
	c.wait(data, func() bool { return c.nodes[c.leader()].Propose(testContext(c.t), []byte(data)) == nil })
}

func (c *cluster) changeConf(changes ...consensus.Change) {
	c.t.Helper()
	c.wait(fmt.Sprint(changes), func() bool {
		return c.nodes[c.leader()].ChangeConf(testContext(c.t), changes...) == nil
	})
}

// threeVoters starts a group of three voters.
func threeVoters(t *testing.T) *cluster {
	c := newCluster(t)
	c.start(1, vfs.NewMemory(), true)
	c.propose("first")
	for _, id := range []uint64{2, 3} {
		c.start(id, vfs.NewMemory(), false)
		c.changeConf(consensus.Change{Kind: consensus.AddLearner, ID: id})
		c.changeConf(consensus.Change{Kind: consensus.Promote, ID: id})
	}
	return c
}

func (c *cluster) waitForEntries(wanted []string) {
	c.t.Helper()
	for id, m := range c.nodes {
		c.wait(fmt.Sprintf("node %d", id), func() bool { return slices.Equal(m.machine.values(), wanted) })
	}
}

func TestKillAndRestart(t *testing.T) {
	slowtest.Skip(t)
	c := threeVoters(t)
	wanted := []string{"first"}
	for round := range 3 {
		id := c.leader()
		for i := range 30 {
			v := fmt.Sprintf("%d-%d", round, i)
			c.propose(v)
			wanted = append(wanted, v)
		}
		fs := c.kill(id)
		v := fmt.Sprintf("without %d", id)
		c.propose(v)
		wanted = append(wanted, v)
		c.start(id, fs, false)
	}
	c.waitForEntries(wanted)

	// Kill all nodes at once, and restart them from their disks.
	disks := map[uint64]*vfs.Memory{}
	for id := range c.nodes {
		disks[id] = c.kill(id)
	}
	for id, fs := range disks {
		c.start(id, fs, false)
	}
	c.propose("last")
	c.waitForEntries(append(wanted, "last"))
	if s := c.nodes[c.leader()].Status(); !slices.Equal(s.Conf.Voters, []uint64{1, 2, 3}) || s.Snapshot < 40 ||
		len(s.Peers) != 2 {
		t.Fatalf("unexpected leader status: %+v", s)
	}
}

func TestFollower(t *testing.T) {
	c := threeVoters(t)
	lead := c.leader()
	id := lead%3 + 1
	f := c.nodes[id]
	c.wait("the follower to know its leader", func() bool { return f.Status().Leader == lead })
	var notLeader *consensus.NotLeaderError
	if err := f.Propose(testContext(t), []byte("x")); !errors.As(err, &notLeader) || notLeader.Leader != lead {
		t.Fatal(err)
	}
	if err := f.ChangeConf(testContext(t), consensus.Change{Kind: consensus.Remove, ID: 1}); !errors.As(err,
		&notLeader) {
		t.Fatal(err)
	}
	for i := range 20 {
		v := fmt.Sprint(i)
		c.propose(v)
		if err := f.ReadIndex(testContext(t)); err != nil {
			t.Fatal(err)
		}
		if values := f.machine.values(); !slices.Contains(values, v) {
			t.Fatalf("%s was committed before the read, which saw %v", v, values)
		}
	}
	c.wait("the follower to lead", func() bool {
		if l := c.leader(); l != id {
			_ = c.nodes[l].TransferLeader(testContext(t), id)
			return false
		}
		return true
	})
	for { // Wait for Observe to report the new leader.
		select {
		case l := <-f.leaders:
			if l == id {
				return
			}
		case <-time.After(testTimeout):
			t.Fatal("Observe did not report the new leader")
		}
	}
}

// TestPartitionedLeaderOutcomeIsUnknown verifies that a proposal on a partitioned leader returns ErrUnknown, and that
// its entry is later replaced.
func TestPartitionedLeaderOutcomeIsUnknown(t *testing.T) {
	c := threeVoters(t)
	var notLeader *consensus.NotLeaderError
	var old uint64
	var err error
	for ok := false; !ok; ok = !errors.As(err, &notLeader) { // Retry if the leader has just changed.
		c.partition(old, false)
		old = c.leader()
		c.partition(old, true)
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		err = c.nodes[old].Propose(ctx, []byte("partitioned 1"))
		cancel()
	}
	if !errors.Is(err, consensus.ErrUnknown) || !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
	late := make(chan error, 1)
	go func() { late <- c.nodes[old].Propose(testContext(t), []byte("partitioned 2")) }()
	c.propose("committed")
	c.partition(old, false)
	// The old leader may have stepped down before it received the proposal.
	if err := <-late; !errors.Is(err, consensus.ErrDropped) && !errors.As(err, &notLeader) {
		t.Fatal(err)
	}
	c.waitForEntries([]string{"first", "committed"})
}

func TestConcurrentProposals(t *testing.T) {
	c := threeVoters(t)
	lead := c.nodes[c.leader()]
	before := lead.fs.Syncs()
	var wg sync.WaitGroup
	for i := range 200 {
		wg.Go(func() {
			ctx := testContext(t)
			for id := uint64(0); ctx.Err() == nil && c.nodes[id%3+1].Propose(ctx, fmt.Append(nil, i)) != nil; id++ {
			}
		})
	}
	wg.Wait()
	c.wait("every proposal to be applied once", func() bool { return len(lead.machine.values()) == 201 })
	t.Logf("%d syncs for 200 proposals", lead.fs.Syncs()-before)
}

// TestFailure verifies that a failure of the log or the state machine stops the runner with an error, and that invalid
// messages do not.
func TestFailure(t *testing.T) {
	t.Run("log", func(t *testing.T) {
		c := newCluster(t)
		broken := errors.New("broken disk")
		fs := vfs.NewMemory()
		var failingOps sync.Map
		fs.Fail = func(op, _ string) error {
			if _, fail := failingOps.Load(op); fail {
				return broken
			}
			return nil
		}
		m := c.start(1, fs, true)
		c.propose("a")
		failingOps.Store("sync", true)
		if err := m.Propose(testContext(t), []byte("b")); !errors.Is(err, ErrStopped) ||
			!errors.Is(err, consensus.ErrUnknown) {
			t.Fatal(err)
		}
		<-m.Done()
		if !errors.Is(m.Err(), broken) {
			t.Fatal(m.Err())
		}
		if err := m.Propose(testContext(t), []byte("c")); !errors.Is(err, ErrStopped) {
			t.Fatal(err)
		}
	})
	t.Run("state machine", func(t *testing.T) {
		c := newCluster(t)
		m := c.start(1, vfs.NewMemory(), true)
		c.leader()
		if err := m.Propose(testContext(t), []byte("panic")); !errors.Is(err, consensus.ErrUnknown) {
			t.Fatal(err)
		}
		<-m.Done()
		if m.Err() == nil {
			t.Fatal("no error")
		}
	})
	t.Run("garbage", func(t *testing.T) {
		c := newCluster(t)
		m := c.start(1, vfs.NewMemory(), true)
		for i := range 100 {
			m.Step([]byte{byte(i), 1, 2, 3})
		}
		c.propose("a")
		c.wait("refusals", func() bool { return m.Refused() == 100 })
	})
}
