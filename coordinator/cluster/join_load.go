package cluster

import (
	"errors"
	"time"

	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// A member that restarts takes part in gossip and Raft before it loads its data, so that it counts toward the quorum.
// It can ask to join only afterwards, and reports its progress until then; see catalog.Loads.ReportLoading.

// loadReportInterval is the time between two reports of a loading node.
const loadReportInterval = 250 * time.Millisecond

var errLoading = errors.New("the node is still loading its data: try again when it has finished")

// load loads the node's data unless that has been done. If the data is corrupt, it sets j.unreadable instead of
// failing.
func (j *joiner) load() error {
	if !j.data.isLoading() {
		return nil
	}
	err := j.withProgress(j.opts.Disk.Load)
	if errors.Is(err, persist.ErrCorrupt) {
		j.unreadable = err
		return nil
	}
	return err
}

// isLoading reports whether Options.Disk appears empty because it has yet to be loaded.
func (ld *localData) isLoading() bool { return ld.opts.Disk != nil && !ld.self.dir.dataLoaded.Load() }

// withProgress calls load, which reads Options.Disk, and meanwhile reports its progress to the operator and the leader.
func (j *joiner) withProgress(load func() error) error {
	j.self.dir.dataLoaded.Store(false)
	defer j.self.dir.dataLoaded.Store(true)
	defer j.currentWait.Store(nil)
	ticker := time.NewTicker(loadReportInterval)
	defer ticker.Stop()
	began, done := j.opts.leaseNow(), make(chan error, 1)
	go func() { done <- load() }()
	for {
		select {
		case err := <-done:
			return err
		case <-ticker.C:
		}
		loaded := j.opts.Disk.LoadProgress()
		j.currentWait.Store(&catalog.JoinWait{
			Node: j.opts.Name, Reason: catalog.Loading, Elapsed: j.opts.leaseNow() - began, Loaded: loaded,
		})
		j.progress("loading data from disk: " + loaded.String())
		j.tellLeader(kindLoading, troupev1.Encode(encodeLoadProgress(loaded)), j.proposer.reports.handleLoading)
	}
}

// tellLeader sends a message to the leader, or passes it to the local handler if no other node is known to lead.
func (j *joiner) tellLeader(kind transport.Kind, body []byte, handle func(transport.From, []byte)) {
	if addr := j.raft.leaderAddr(); addr != "" {
		j.net.transport.Send(addr, kind, body)
	} else {
		handle(transport.From{ID: j.self.id.ID, Incarnation: j.self.incarnation}, body)
	}
}

// handleLoading records the progress of a member's next incarnation.
func (rs *reports) handleLoading(from transport.From, body []byte) {
	var message troupev1.LoadProgress
	v := validator{troupev1.Decode(body, &message)}
	loaded := v.loadProgress(&message)
	rs.store.read(func(s *catalog.State) {
		if m := s.ByID(from.ID); v.err == nil && m != nil && m.Incarnation != from.Incarnation {
			rs.withLoads(func(loads *catalog.Loads) { loads.ReportLoading(m, loaded, rs.opts.leaseNow()) })
		}
	})
}

func encodeLoadProgress(p catalog.LoadProgress) *troupev1.LoadProgress {
	return &troupev1.LoadProgress{Bytes: p.Bytes, Total: p.Total}
}

func (v *validator) loadProgress(m *troupev1.LoadProgress) catalog.LoadProgress {
	return catalog.LoadProgress{Bytes: v.count(m.GetBytes()), Total: v.count(m.GetTotal())}
}
