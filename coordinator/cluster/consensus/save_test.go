package consensus

import (
	"errors"
	"math"
	"testing"
)

// runTicks ticks all running nodes, and delivers their messages after each tick.
func (w *world) runTicks(ticks int) {
	for range ticks {
		for _, id := range w.ids {
			if n := w.nodes[id]; n.raft != nil {
				n.tick()
				n.processReady()
			}
		}
		for len(w.net) > 0 {
			w.deliver()
		}
	}
}

func TestReadsDoNotWaitForDisks(t *testing.T) {
	w := newFaultFreeWorld(t, 3)
	w.runTicks(10)
	for _, n := range w.nodes {
		n.syncTicks = math.MaxInt
	}
	leader := w.leader()
	leader.propose()
	for range 100 {
		reads := w.stats.Reads
		w.randomNode().read()
		w.runTicks(1)
		if w.stats.Reads == reads || w.leader() != leader {
			t.Fatal("a read has waited, or the leader has changed")
		}
	}
	if len(w.appliedAt) > 0 {
		t.Error("an entry was applied that is on no disk")
	}
}

func TestNodeWithHungDiskAppliesEntries(t *testing.T) {
	for id := range uint64(3) {
		w := newFaultFreeWorld(t, 3)
		hung := w.nodes[id+1]
		hung.syncTicks = math.MaxInt
		w.commitEntries(50)
		if hung == w.leader() {
			w.runTicks(1)
			_ = hung.raft.TransferLeader(2)
			w.runTicks(10)
		}
		w.commitEntries(3)
		w.runTicks(10)
		if hung.m.last != w.highest {
			t.Errorf("node %d has applied %d of %d entries", hung.id, hung.m.last, w.highest)
		}
		hung.crash()
		w.settle()
	}
}

func TestElectionWithSlowSyncs(t *testing.T) {
	const slow = 40 // two seconds at the default tick
	for _, syncTicks := range [][]int{
		{slow, slow}, {0, slow}, {slow, slow, slow, slow}, {0, 0, slow, slow}, {0, slow / 2, slow, 2 * slow},
	} {
		w := newFaultFreeWorld(t, len(syncTicks)+1)
		longest := 0
		for range 30 {
			old := w.leader()
			for i, ticks := range syncTicks {
				w.nodes[w.ids[(int(old.id)+i)%len(w.ids)]].syncTicks = ticks
			}
			w.commitEntries(1)
			old.crash()
			for ticks := 0; w.leader() == nil || !w.leader().raft.Status().Settled; ticks++ {
				if longest = max(longest, ticks); ticks > 30*slow {
					t.Fatalf("no leader with syncs of %v ticks", syncTicks)
				}
				w.runTicks(1)
			}
			old.start(false)
			w.runTicks(5 * slow)
		}
		t.Logf("with syncs of %v ticks, the longest election took %d", syncTicks, longest)
	}
}

func TestUnsavedUpdatesAreLimited(t *testing.T) {
	w := newFaultFreeWorld(t, 3)
	leader := w.leader()
	leader.syncTicks = math.MaxInt
	for i := range maxUnsavedBytes/MaxProposal + 1 {
		data := make([]byte, MaxProposal)
		data[0] = byte(i)
		ticket, err := leader.raft.Propose(data)
		if errors.Is(err, ErrOverloaded) {
			return
		}
		leader.pending[ticket] = pending{data: string(data)}
		w.runTicks(1)
	}
	t.Error("the leader keeps accepting proposals that it cannot save")
}
