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
	"github.com/troupedb/troupe/shard/engine"
)

// moveTimeout bounds waits in the move tests.
const moveTimeout = 90 * time.Second

// moveFixture is a set of in-process nodes with a fake catalog that starts and ends moves. Nodes receive topology
// changes with a delay, and may skip intermediate versions.
type moveFixture struct {
	t       testing.TB
	nodes   []*server.Node
	clients []*redis.Client

	mu            sync.Mutex
	topo          *topology.Topology
	lag           time.Duration // maximum delay before a node receives a topology
	updates       []chan struct{}
	lastMoveID    uint64
	dropProposals bool // makes EndMove fail, as if the proposal were lost
	commits       int
	aborts        int
	done          sync.WaitGroup
	ctx           context.Context
}

func newMoveFixture(t testing.TB, n, shards int) *moveFixture {
	s := &moveFixture{t: t}
	nodes, clients := startStaticCluster(t, n, shards, false, func(c *server.Config) { c.Test.MoveCommitter = s })
	for i, c := range clients {
		clients[i] = redis.NewClient(&redis.Options{Addr: c.Options().Addr, MaxRetries: -1, ReadTimeout: moveTimeout})
		t.Cleanup(func() { clients[i].Close() })
	}
	topo := *nodes[0].Coordinator.Shards.Topology.Load()
	ctx, cancel := context.WithCancel(context.Background())
	s.nodes, s.clients, s.topo, s.ctx = nodes, clients, &topo, ctx
	for i := range nodes {
		updated := make(chan struct{}, 1)
		s.updates = append(s.updates, updated)
		s.done.Go(func() { s.deliverTopology(i, updated) })
	}
	t.Cleanup(func() {
		cancel()
		s.done.Wait()
	})
	return s
}

func (s *moveFixture) deliverTopology(i int, updated chan struct{}) {
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-updated:
		}
		s.mu.Lock()
		lag := s.lag
		s.mu.Unlock()
		if lag > 0 {
			time.Sleep(rand.N(lag))
		}
		s.mu.Lock()
		local := *s.topo
		s.mu.Unlock()
		local.Self = topology.MemberNumber(i + 1)
		s.nodes[i].ApplyTopology(&local)
		s.nodes[i].ApplyTopology(&local) // applying the same topology twice must be harmless
	}
}

// change applies f to a copy of the topology and publishes the result.
func (s *moveFixture) change(f func(topo *topology.Topology)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changeLocked(f)
}

func (s *moveFixture) changeLocked(f func(topo *topology.Topology)) {
	topo := *s.topo
	topo.Members = append([]topology.Member(nil), topo.Members...)
	topo.Assignments = append([]topology.Assignment(nil), topo.Assignments...)
	topo.Epoch++
	f(&topo)
	s.topo = &topo
	for _, updated := range s.updates {
		select {
		case updated <- struct{}{}:
		default:
		}
	}
}

// begin starts a move and returns its ID. It returns 0 if the shard is already on the target node or is moving.
func (s *moveFixture) begin(shard int, to topology.MemberNumber) (move uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.topo.Assignments[shard]; p.MoveTarget != 0 || p.Primary == to {
		return 0
	}
	s.lastMoveID++
	s.changeLocked(func(topo *topology.Topology) {
		topo.Assignments[shard].MoveTarget, topo.Assignments[shard].MoveID = to, s.lastMoveID
	})
	return s.lastMoveID
}

var (
	errProposalDropped = errors.New("proposal dropped")
	errNotMoving       = errors.New("no such move")
)

// EndMove implements the catalog's side of ending a move.
func (s *moveFixture) EndMove(_ context.Context, shard int, move uint64, commit bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch p := s.topo.Assignments[shard]; {
	case s.dropProposals:
		return errProposalDropped
	case p.MoveID != move || move == 0:
		return errNotMoving
	}
	s.end(shard, commit)
	return nil
}

func (s *moveFixture) end(shard int, commit bool) {
	s.changeLocked(func(topo *topology.Topology) {
		p := &topo.Assignments[shard]
		if commit {
			s.commits++
			p.Primary = p.MoveTarget
			p.Epoch++
			p.Origin, p.SinceEpoch, p.SourceMoveID = topology.Origin{Kind: topology.OriginMoved}, p.Epoch, p.MoveID
		} else {
			s.aborts++
		}
		p.MoveTarget, p.MoveID = 0, 0
	})
}

// abortAll aborts all moves, as the catalog does when a node goes down.
func (s *moveFixture) abortAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, p := range s.topo.Assignments {
		if p.MoveTarget != 0 {
			s.end(i, false)
		}
	}
}

func (s *moveFixture) assignment(shard int) topology.Assignment {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.topo.Assignments[shard]
}

// settle waits until no shard is moving and all nodes have the latest topology.
func (s *moveFixture) settle() {
	s.t.Helper()
	s.eventually("moves to finish", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, p := range s.topo.Assignments {
			if p.MoveTarget != 0 {
				return false
			}
		}
		for _, node := range s.nodes {
			if node.ActiveMovers() > 0 || node.Coordinator.Shards.Topology.Load().Epoch != s.topo.Epoch {
				return false
			}
		}
		return true
	})
}

func (s *moveFixture) eventually(desc string, f func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(moveTimeout); !f(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("timed out waiting for %s", desc)
		}
	}
}

// moveShard moves a shard and waits for the move to finish.
func (s *moveFixture) moveShard(shard int, to topology.MemberNumber) {
	s.t.Helper()
	if s.begin(shard, to) == 0 {
		s.t.Fatalf("shard %d cannot move to %d", shard, to)
	}
	s.settle()
	if primary := s.assignment(shard).Primary; primary != to {
		s.t.Fatalf("shard %d is on node %d, want %d", shard, primary, to)
	}
}

// moveRandomly starts random moves, on average one per pause, until stop is closed.
func (s *moveFixture) moveRandomly(pause time.Duration, stop chan struct{}) {
	for {
		select {
		case <-stop:
			return
		case <-time.After(rand.N(2 * pause)):
			s.begin(rand.IntN(s.nodes[0].Coordinator.Shards.Len()),
				topology.MemberNumber(rand.IntN(len(s.nodes))+1))
		}
	}
}

// blockedKeys returns the number of keys in a shard that have blocked clients.
func (s *moveFixture) blockedKeys(index int) (n int) {
	node := s.nodes[s.assignment(index).Primary-1]
	done := make(chan struct{})
	node.Coordinator.Shards.Get(index).TestingSend(func(e *engine.Engine) {
		n = e.BlockedKeyCount()
		close(done)
	})
	<-done
	return n
}

// shardOf returns the shard of a key.
func (s *moveFixture) shardOf(key string) int {
	return s.nodes[0].ShardOf(key)
}
