package console

import (
	"cmp"
	"context"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/peer"
)

// historyCopies is the number of other nodes that keep a node's last minutes. It is fixed, so that the work of a node
// does not grow with the cluster.
const historyCopies = 2

// copyHistories fetches the latest samples of the running members that follow this node in the order of their numbers.
// It runs even while no console is open, because an operator opens one only after a node has failed.
func (w *watcher) copyHistories(topo *topology.Topology) {
	self := slices.IndexFunc(topo.Members, func(m topology.Member) bool { return m.Number == topo.Self })
	asked := 0
	for i := 1; i < len(topo.Members) && asked < historyCopies; i++ {
		m := &topo.Members[(self+i)%len(topo.Members)]
		if m.State == topology.Down {
			continue
		}
		asked++
		if _, pending := w.copying.LoadOrStore(m.Number, true); pending {
			continue
		}
		args := w.statsArgs(1, w.cfg.Samples.Peers.End(m.Name))
		w.queryStats([]topology.MemberNumber{m.Number}, args, func(replies peer.Replies) {
			eachNode(replies, func(node *stats.NodeReport) {
				w.cfg.Samples.Peers.Add(m.Name, &node.History)
				w.storeDataEvents(node)
			})
			w.copying.Delete(m.Number)
		})
	}
}

// lastMinutesOf returns the newest copy that any node has of the named node's history.
func (w *watcher) lastMinutesOf(ctx context.Context, name string) stats.Series {
	newest := stats.Series{Step: 1}
	for _, n := range w.gather(ctx, 1, w.cfg.Clock.Now().Unix(), "PEER", name) {
		if n.PeerHistory != nil && n.PeerHistory.End() > newest.End() {
			newest = *n.PeerHistory
		}
	}
	return newest
}

// maxDataEvents limits the flushes and restores of all nodes that a watcher remembers.
const maxDataEvents = 100

// storeDataEvents remembers the flushes and restores in a report, so that they stay visible if its node fails.
func (w *watcher) storeDataEvents(node *stats.NodeReport) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dataEvents = health.WithDataEvents(w.dataEvents, node, maxDataEvents)
}

// allEvents returns the events of the journal, followed by the flushes and restores.
func (w *watcher) allEvents() []health.Event {
	w.mu.Lock()
	defer w.mu.Unlock()
	return append(w.journal.All(), w.dataEvents...)
}

// latestEvents returns the events for the overview, newest first. The caller must hold w.mu.
func (w *watcher) latestEvents() []health.Event {
	events := append(w.journal.Latest(), w.dataEvents[:min(len(w.dataEvents), health.MaxLatestDataEvents)]...)
	slices.SortStableFunc(events, func(a, b health.Event) int { return cmp.Compare(b.At, a.At) })
	return events
}
