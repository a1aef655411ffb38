package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/cluster/migrate"
)

// fill writes n keys across all shards and returns n.
func (s *moveFixture) fill(n int) int {
	s.t.Helper()
	ctx := s.t.Context()
	for i := 0; i < n; i += 1000 {
		p := s.clients[0].Pipeline()
		for k := i; k < i+1000; k++ {
			p.Set(ctx, fmt.Sprint("filled", k), strings.Repeat("v", 100), 0)
		}
		if _, err := p.Exec(ctx); err != nil {
			s.t.Fatal(err)
		}
	}
	return n
}

// expectKeys checks that every node sees n keys.
func (s *moveFixture) expectKeys(n int) {
	s.t.Helper()
	for i, c := range s.clients {
		if got := c.DBSize(s.t.Context()).Val(); got != int64(n) {
			s.t.Errorf("client %d sees %d keys, want %d", i, got, n)
		}
	}
}

// The catalog may abort a move at any time, for example when the target restarts. The shard must then keep serving on
// its source, with all its data.
func TestMovesAborted(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newMoveFixture(t, 3, 16)
	n := s.fill(20_000)
	l := newWorkload(s)
	stop := make(chan struct{})
	var moving sync.WaitGroup
	moving.Go(func() { s.moveRandomly(10*time.Millisecond, stop) })
	moves := func() (commit, abort int) {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.commits, s.aborts
	}
	for pause := 20 * time.Millisecond; ; pause += pause / 8 { // lengthen the pause until some moves complete
		time.Sleep(rand.N(pause))
		s.abortAll()
		if commit, abort := moves(); commit >= 20 && abort >= 20 {
			break
		}
	}
	close(stop)
	moving.Wait()
	l.stopAndVerify()
	for i := 0; i < n; i += 97 {
		if v := s.clients[i%3].Get(t.Context(), fmt.Sprint("filled", i)).Val(); len(v) != 100 {
			t.Fatalf("filled%d has %d bytes", i, len(v))
		}
	}
}

// A move continues after the connections between its source and target break. Commands that were in flight have an
// unknown outcome, but no other command may be lost or run twice.
func TestMovesOverBrokenConnections(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	s := newMoveFixture(t, 3, 16)
	n := s.fill(50_000)
	stop := make(chan struct{})
	var done sync.WaitGroup
	done.Go(func() { s.moveRandomly(30*time.Millisecond, stop) })
	var acked, tried [3]atomic.Int64
	for i, c := range s.clients {
		done.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				tried[i].Add(1)
				switch err := c.Incr(context.Background(), fmt.Sprint("count", i)).Err(); {
				case err == nil:
					acked[i].Add(1)
				case strings.HasPrefix(err.Error(), "CLUSTERDOWN"): // The command has not run.
					tried[i].Add(-1)
				case errors.Is(err, io.EOF): // The outcome is unknown, and could not be fenced in time.
				case !strings.HasPrefix(err.Error(), "UNKNOWN"):
					t.Error(err)
					return
				}
			}
		})
	}
	for range 40 {
		time.Sleep(rand.N(200 * time.Millisecond))
		from := rand.IntN(3)
		s.nodes[from].BreakConns(topology.MemberNumber((from+1+rand.IntN(2))%3 + 1))
	}
	close(stop)
	done.Wait()
	s.settle()
	for i := range tried {
		got, _ := s.clients[0].Get(t.Context(), fmt.Sprint("count", i)).Int64()
		if got < acked[i].Load() || got > tried[i].Load() {
			t.Errorf("count%d is %d, want %d to %d", i, got, acked[i].Load(), tried[i].Load())
		}
	}
	s.expectKeys(n + len(tried))
	t.Logf("%d moves committed, %d aborted", s.commits, s.aborts)
	if s.commits == 0 {
		t.Error("no move completed")
	}
}

// If the catalog does not commit or abort a move in time, the shard stays unavailable until the move is decided.
func TestMoveUndecided(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newMoveFixture(t, 2, 2)
	n := s.fill(2000)
	key := s.keyAt(1, "key")
	s.mu.Lock()
	s.dropProposals = true
	s.mu.Unlock()
	s.begin(s.shardOf(key), 2)
	s.eventually("the source to abort the move", func() bool {
		moves := s.nodes[0].Moves()
		return len(moves) == 1 && moves[0].Phase == "aborting"
	})
	set := make(chan error, 1)
	go func() { set <- s.clients[1].Set(t.Context(), key, 1, 0).Err() }()
	select {
	case err := <-set:
		t.Fatalf("SET on a sealed shard returned instead of waiting: %v", err)
	case <-time.After(100 * time.Millisecond):
	}
	s.mu.Lock()
	s.dropProposals = false
	s.mu.Unlock()
	s.settle()
	if err := <-set; err != nil {
		t.Error(err)
	}
	if s.aborts != 1 || s.assignment(s.shardOf(key)).Primary != 1 {
		t.Errorf("unexpected assignment %+v", s.assignment(s.shardOf(key)))
	}
	s.expectKeys(n + 1)
	s.moveShard(s.shardOf(key), 2)
	s.expectKeys(n + 1)
}

// If a shard's primary fails and loses its data in the middle of a move, the shard opens empty on the node that the
// catalog chooses, and the move leaves no state behind.
func TestMoveOfLostShard(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for _, successor := range []topology.MemberNumber{1, 2, 3} {
		t.Run(fmt.Sprint(successor), func(t *testing.T) {
			s := newMoveFixture(t, 3, 3)
			s.fill(3000)
			s.mu.Lock()
			s.dropProposals = true // let the move run up to its commit
			s.mu.Unlock()
			s.begin(0, 2)
			s.eventually("the target to receive all data", func() bool {
				moves := s.nodes[0].Moves()
				return len(moves) == 1 && moves[0].Phase == "deciding"
			})
			s.change(func(topo *topology.Topology) {
				p := &topo.Assignments[0]
				p.Primary, p.Epoch = successor, p.Epoch+1
				p.LostAt, p.MoveTarget, p.MoveID = time.Now().UnixMilli(), 0, 0
			})
			s.settle()
			for i := range 3000 {
				key := fmt.Sprint("filled", i)
				if lost := s.clients[1].Exists(t.Context(), key).Val() == 0; lost != (s.shardOf(key) == 0) {
					t.Fatalf("%s in shard %d: lost = %v", key, s.shardOf(key), lost)
				}
			}
			s.clients[2].Set(t.Context(), s.keyAt(successor, "new"), 1, 0)
			s.mu.Lock()
			s.dropProposals = false
			s.mu.Unlock()
			s.moveShard(0, successor%3+1)
		})
	}
}

// The source reports a move's progress until the move ends, and the target does not report it.
func TestMoveStatus(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newMoveFixture(t, 2, 1)
	s.fill(5000)
	s.mu.Lock()
	s.dropProposals = true
	s.mu.Unlock()
	move := s.begin(0, 2)
	s.eventually("the target to receive all data", func() bool {
		moves := s.nodes[0].Moves()
		return len(moves) == 1 && moves[0].Phase == "deciding"
	})
	m := s.nodes[0].Moves()[0]
	if m.ID != move || m.From != 1 || m.To != 2 || m.KeysSent != 5000 || m.KeysLeft != 0 || m.Bytes < 500_000 {
		t.Errorf("unexpected move status %+v", m)
	}
	if len(s.nodes[1].Moves()) != 0 {
		t.Error("the target also reports the move")
	}
	s.mu.Lock()
	s.dropProposals = false
	s.mu.Unlock()
	s.settle()
	if len(s.nodes[0].Moves()) != 0 {
		t.Error("the move is still reported after it ended")
	}
}

// If the target is suspected to be down while the shard is sealed, the source aborts the move immediately instead of
// keeping its clients waiting.
func TestMoveEndsWhenItsTargetIsSuspected(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	s := newMoveFixture(t, 2, 16)
	s.fill(1000)
	s.mu.Lock()
	s.dropProposals = true // keeps the shard sealed
	s.mu.Unlock()
	var index int
	for s.assignment(index).Primary != 1 {
		index++
	}
	phase := func(want string) func() bool {
		return func() bool {
			moves := s.nodes[0].Moves()
			return len(moves) == 1 && moves[0].Phase == want
		}
	}
	s.begin(index, 2)
	s.eventually("the target to receive all data", phase("deciding"))
	began := time.Now()
	s.nodes[0].Suspect(2, true)
	s.eventually("the source to abort the move", phase("aborting"))
	if took := time.Since(began).Milliseconds(); slowtest.TimeLimits() && took >= migrate.SealTimeout/2 {
		t.Errorf("aborting took %d ms", took)
	}
	s.nodes[0].Suspect(2, false)
	s.mu.Lock()
	s.dropProposals = false
	s.mu.Unlock()
	s.settle()
	if p := s.assignment(index); p.Primary != 1 || p.MoveTarget != 0 {
		t.Errorf("unexpected assignment %+v", p)
	}
	s.expectKeys(1000)
}
