package server_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
)

// moveTimeout bounds waits in the move tests.
const moveTimeout = 30 * time.Second

// moveFixture is a set of in-process nodes with a fake catalog that starts and ends moves. Nodes receive topology
// changes with a delay, and may skip intermediate versions.
type moveRig struct {
	t       testing.TB
	nodes   []*server.Node
	clients []*redis.Client

	mu            sync.Mutex
	d             *topology.Topology
	lag           time.Duration // maximum delay before a node receives a topology
	updates       []chan struct{}
	move          uint64
	dropProposals bool // proposals are dropped
	commits       int
	aborts        int
	done          sync.WaitGroup
	ctx           context.Context
}

func newMoveRig(t testing.TB, n, shards int) *moveRig {
	s := &moveRig{t: t}
	nodes, clients := startStaticCluster(t, n, shards, false, func(c *server.Config) { c.Test.MoveCommitter = s })
	for i, c := range clients {
		o := *c.Options()
		o.ReadTimeout = moveTimeout
		clients[i] = redis.NewClient(&o)
		t.Cleanup(func() { clients[i].Close() })
	}
	d := *nodes[0].Coordinator.Env.Topology.Load()
	ctx, cancel := context.WithCancel(context.Background())
	s.nodes, s.clients, s.d, s.ctx = nodes, clients, &d, ctx
	for i := range nodes {
		told := make(chan struct{}, 1)
		s.updates = append(s.updates, told)
		s.done.Go(func() { s.deliverTopology(i, told) })
	}
	t.Cleanup(func() {
		cancel()
		s.done.Wait()
	})
	return s
}

func (s *moveRig) deliverTopology(i int, told chan struct{}) {
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-told:
		}
		s.mu.Lock()
		lag := s.lag
		s.mu.Unlock()
		if lag > 0 {
			time.Sleep(rand.N(lag))
		}
		s.mu.Lock()
		mine := *s.d
		s.mu.Unlock()
		mine.Self = topology.MemberNumber(i + 1)
		s.nodes[i].ApplyTopology(&mine)
		s.nodes[i].ApplyTopology(&mine) // applying the same topology twice must be harmless
	}
}

// change publishes a new topology, as modified by f.
func (s *moveRig) change(f func(d *topology.Topology)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changeLocked(f)
}

func (s *moveRig) changeLocked(f func(d *topology.Topology)) {
	d := *s.d
	d.Members = append([]topology.Member(nil), d.Members...)
	d.Assignments = append([]topology.Assignment(nil), d.Assignments...)
	d.Epoch++
	f(&d)
	s.d = &d
	for _, told := range s.updates {
		select {
		case told <- struct{}{}:
		default:
		}
	}
}

// begin starts a move and returns its ID. It returns 0 if the shard is already on that node or is moving.
func (s *moveRig) begin(shard int, to topology.MemberNumber) (move uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.d.Assignments[shard]; p.MoveTarget != 0 || p.Primary == to {
		return 0
	}
	s.move++
	s.changeLocked(func(d *topology.Topology) {
		d.Assignments[shard].MoveTarget, d.Assignments[shard].MoveID = to, s.move
	})
	return s.move
}

var (
	errLost      = errors.New("proposal dropped")
	errNotMoving = errors.New("no such move")
)

// EndMove implements the catalog's side of ending a move.
func (s *moveRig) EndMove(_ context.Context, shard int, move uint64, commit bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch p := s.d.Assignments[shard]; {
	case s.dropProposals:
		return errLost
	case p.MoveID != move || move == 0:
		return errNotMoving
	}
	s.end(shard, commit)
	return nil
}

func (s *moveRig) end(shard int, commit bool) {
	s.changeLocked(func(d *topology.Topology) {
		p := &d.Assignments[shard]
		if commit {
			s.commits++
			p.Primary = p.MoveTarget
			p.Epoch++
			p.SinceEpoch, p.SourceMoveID = p.Epoch, p.MoveID
		} else {
			s.aborts++
		}
		p.MoveTarget, p.MoveID = 0, 0
	})
}

// abortAll aborts all moves, as the catalog does when a node goes down.
func (s *moveRig) abortAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, p := range s.d.Assignments {
		if p.MoveTarget != 0 {
			s.end(i, false)
		}
	}
}

func (s *moveRig) assigned(shard int) topology.Assignment {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.d.Assignments[shard]
}

// settle waits until no shard is moving and all nodes have the latest topology.
func (s *moveRig) settle() {
	s.t.Helper()
	s.eventually("moves to finish", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, p := range s.d.Assignments {
			if p.MoveTarget != 0 {
				return false
			}
		}
		for _, g := range s.nodes {
			if g.ActiveMovers() > 0 || g.Coordinator.Env.Topology.Load().Epoch != s.d.Epoch {
				return false
			}
		}
		return true
	})
}

func (s *moveRig) eventually(what string, f func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(moveTimeout); !f(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// moveShard moves a shard and waits for the move to finish.
func (s *moveRig) moveShard(shard int, to topology.MemberNumber) {
	s.t.Helper()
	if s.begin(shard, to) == 0 {
		s.t.Fatalf("shard %d cannot move to %d", shard, to)
	}
	s.settle()
	if at := s.assigned(shard).Primary; at != to {
		s.t.Fatalf("shard %d is on node %d, want %d", shard, at, to)
	}
}

// shuffle starts random moves, on average one per pause, until stop is closed.
func (s *moveRig) shuffle(pause time.Duration, stop chan struct{}) {
	for {
		select {
		case <-stop:
			return
		case <-time.After(rand.N(2 * pause)):
			s.begin(rand.IntN(s.nodes[0].Coordinator.Env.Slots.Shards()),
				topology.MemberNumber(rand.IntN(len(s.nodes))+1))
		}
	}
}

// blockedKeys returns the number of keys in a shard on which clients are blocked.
func (s *moveRig) blockedKeys(index int) (n int) {
	g := s.nodes[s.assigned(index).Primary-1]
	done := make(chan struct{})
	g.Coordinator.Env.Shards[index].Send(shard.Func(func(e *engine.Engine) {
		n = e.Waiting()
		close(done)
	}))
	<-done
	return n
}

// shardOf returns the shard of a key.
func (s *moveRig) shardOf(key string) int { return s.nodes[0].Coordinator.Env.ShardOf([]byte(key)) }
