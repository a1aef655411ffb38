package coordinator

import (
	"slices"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/shard/engine"
)

// preparing returns a node whose saga has just asked two others to prepare. done is closed when it has its reply.
func preparing(t *testing.T) (r *rig, p *fakePeers, runs []*engine.Order, done chan struct{}) {
	for range 20 {
		r, p := newPeerRig(t)
		d := *r.node.Env.Where.Load()
		d.Epoch, d.Members = d.Epoch+1, slices.Clone(d.Members)
		d.Members[2].State = directory.Up
		r.node.Follow(&d)
		done := make(chan struct{})
		r.sagas.Submit(nil, r.call([]string{"MSET", r.nameAt(here), "1", r.nameAt(there), "2", r.nameAt(down), "3"}), func() { close(done) })
		for runs = nil; len(runs) < 2; {
			runs = append(runs, p.sent()...)
		}
		if len(runs[0].Prepare) > 0 { // else this node's shard was busy, and the saga needs another round
			return r, p, runs, done
		}
	}
	t.Fatal("no saga asks to prepare in its first round")
	return
}

// Nodes that cannot be reached, though they are not down, hold up the end of a saga, but not the
// eras: else all participants of this node's sagas would be remembered until they are back.
func TestErasGoOnWithoutReach(t *testing.T) {
	for _, c := range []struct {
		name     string
		prepared bool
		knows    bool // one has committed before both are out of reach
	}{{"it is to commit", true, false}, {"it is to abort", false, false}, {"one has committed", true, true}} {
		t.Run(c.name, func(t *testing.T) {
			r, p, runs, done := preparing(t)
			p.mu.Lock()
			p.cut, p.suspected = true, !c.knows
			p.mu.Unlock()
			if c.prepared {
				for i, run := range runs {
					r.sagas.Take(&engine.Answer{
						Kind: engine.AnswerRan, Saga: run.Saga, Attempt: run.Attempt, Round: 1, From: directory.Process(i + 2),
						Out: []byte("+OK\r\n"), Ends: []int{5}, Wrote: true,
					})
				}
				select {
				case <-done:
				case <-time.After(patience):
					t.Fatal("there is no reply")
				}
			}
			if c.knows {
				r.sagas.Take(&engine.Answer{Kind: engine.AnswerCommitted, Saga: runs[0].Saga, Attempt: runs[0].Attempt, From: 2})
				p.mu.Lock()
				p.suspected = true
				p.mu.Unlock()
			}
			now, first := time.Now().UnixMilli(), r.node.Env.Eras.Now()
			for end := time.Now().Add(patience); r.node.Env.Eras.Now() < first+10; now += beatMillis {
				if r.sagas.Tick(now); time.Now().After(end) {
					t.Fatalf("the era is still %d", r.node.Env.Eras.Now())
				}
				time.Sleep(time.Millisecond / 4)
			}
			if eras := &r.node.Env.Eras; c.prepared && !eras.Early(3, eras.Now()) {
				t.Error("a node may hear of a later era before it is told to keep the outcome")
			}
			if r.sagas.Live() == 0 {
				t.Error("the saga has ended")
			}
		})
	}
}
