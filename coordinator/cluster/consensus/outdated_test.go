package consensus

import "testing"

// restartWithOlderLog commits entries that only the nodes other than lagging receive. It then restarts node id from a
// copy of its disk that lacks them, and waits until the node has noticed.
func (w *world) restartWithOlderLog(id, lagging uint64) *node {
	n := w.nodes[id]
	older := n.fs.AfterProcessExit()
	w.blockedLinks[[2]uint64{w.leader().id, lagging}] = true
	w.commitEntries(3)
	w.runUntil("the entries", func() bool { return n.raft.Status().Applied == w.highest })
	n.crash()
	n.fs = older
	n.start(false)
	w.runUntil("the node to notice", func() bool { return n.raft.Status().Log == LogOutdated })
	return n
}

// runTimeouts runs the world for at least the given number of election timeouts.
func (w *world) runTimeouts(timeouts int, check func()) {
	steps := timeouts * 10 * 4 * len(w.ids) * 2
	w.runUntil("time to pass", func() bool { check(); steps--; return steps < 0 })
}

func TestOutdatedNodeIsDispensable(t *testing.T) {
	w := newFaultFreeWorld(t, 3)
	n := w.restartWithOlderLog(2, 0)
	w.runUntil("the verdict", func() bool { return n.raft.Status().Log == LogDispensable })
}

// TestOutdatedNodeThatIsNeededCatchesUp verifies that a node keeps its log if the leader has no quorum without it.
func TestOutdatedNodeThatIsNeededCatchesUp(t *testing.T) {
	w := newFaultFreeWorld(t, 3)
	w.nodes[3].crash()
	n := w.restartWithOlderLog(2, 0)
	w.runUntil("the node to catch up", func() bool {
		if n.raft.Status().Log == LogDispensable {
			t.Fatal("the node would discard its log although the quorum needs it")
		}
		return n.raft.Status().Log == LogIntact
	})
	w.commitEntries(1)
}

// TestOutdatedNodeProtectsLostEntries verifies that a node does not help to elect a leader that lacks the entries that
// were committed with its forgotten acknowledgements.
func TestOutdatedNodeProtectsLostEntries(t *testing.T) {
	w := newFaultFreeWorld(t, 3)
	first := w.leader()
	n := w.restartWithOlderLog(2, 3)
	first.crash()
	w.runTimeouts(10, func() {
		if l := w.leader(); l != nil {
			t.Fatalf("node %d leads without committed entries", l.id)
		}
	})
	clear(w.blockedLinks)
	first.start(false)
	w.runUntil("the node to catch up", func() bool { return n.raft.Status().Log == LogIntact })
}
