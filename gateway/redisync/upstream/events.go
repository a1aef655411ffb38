package upstream

import (
	"fmt"
	"log/slog"
	"sync"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
)

// maxEvents is the number of uncollected events that an announcer keeps. Beyond that, the oldest event is dropped.
const maxEvents = 64

// announcer logs when an import starts, begins loading and ends, and records the same as cluster events. It is safe for
// concurrent use.
//
// It reports nothing until start is called. A restarting node first applies the catalog on its disk, which may
// describe an import that has since ended.
type announcer struct {
	log *slog.Logger

	mu      sync.Mutex
	started bool
	current *admission.Upstream // the import in the most recent record, or nil
	events  []string            // not yet collected by the console's journal
}

// start announces the import that is in progress, if any, and enables further announcements.
func (a *announcer) start() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.started = true
	a.announceProgress(nil, a.current)
}

// observe announces how a record differs from the previous one. Every serving node announces the loading state
// before any data is deleted, because the job waits for all of them to apply that state.
func (a *announcer) observe(r upstreamstate.Record) {
	a.mu.Lock()
	defer a.mu.Unlock()
	before, after := a.current, r.Import()
	a.current = after
	if !a.started {
		return
	}
	if before != nil && (after == nil || after.ID != before.ID) {
		// before.State may be out of date, because a lagging node applies several changes at once and can miss the
		// end of loading. AbandonedID reflects the import's final state.
		a.announceEnd(before, r.AbandonedID == before.ID)
		before = nil
	}
	a.announceProgress(before, after)
}

// announceEnd announces that an import has ended. incomplete is true if it was still loading.
func (a *announcer) announceEnd(ended *admission.Upstream, incomplete bool) {
	if incomplete {
		a.log.Error("import ended while loading; the data is incomplete", "source", ended.Address())
		a.record("The import from %s ended while loading, so the data is incomplete", ended.Address())
		return
	}
	a.log.Info("import ended", "source", ended.Address())
	a.record("The import from %s ended", ended.Address())
}

// announceProgress announces that an import has started or has begun to load. before is nil if the import is new, and
// after is nil if there is none.
func (a *announcer) announceProgress(before, after *admission.Upstream) {
	if after == nil {
		return
	}
	if before == nil {
		a.log.Warn("import started; client writes are refused", "source", after.Address(), "requested_by",
			after.RequestedBy)
		a.record("An import from %s started, requested by %s", after.Address(), after.RequestedBy)
	}
	if after.IsLoading() && !before.IsLoading() {
		a.log.Warn("replacing all data", "source", after.Address(), "requested_by", after.RequestedBy)
		a.record("All data is being replaced with data from %s", after.Address())
	}
}

// record queues a cluster event. The caller must hold mu.
func (a *announcer) record(format string, args ...any) {
	a.events = append(a.events[max(len(a.events)-maxEvents+1, 0):], fmt.Sprintf(format, args...))
}

// takeEvents returns and removes the queued events, oldest first.
func (a *announcer) takeEvents() (events []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	events, a.events = a.events, nil
	return events
}
