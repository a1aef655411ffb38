package upstream

import (
	"fmt"
	"sync"

	"github.com/troupedb/troupe/gateway/redisync"
)

// maxEvents is the capacity of an eventQueue. When the queue is full, the oldest event is dropped.
const maxEvents = 64

// eventQueue holds the cluster events that the console's journal has not collected yet.
type eventQueue struct {
	mu      sync.Mutex
	pending []string
}

func (q *eventQueue) add(format string, args ...any) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending = append(q.pending[max(len(q.pending)-maxEvents+1, 0):], fmt.Sprintf(format, args...))
}

// TakeEvents returns the cluster events that imports have generated since the last call, oldest first.
func (im *Importer) TakeEvents() (events []string) {
	im.events.mu.Lock()
	defer im.events.mu.Unlock()
	events, im.events.pending = im.events.pending, nil
	return events
}

// announce logs a change in the import's source or state and records it as a cluster event. Every live node announces
// the loading state before any data is deleted, because the job waits for all of them to apply that state.
func (im *Importer) announce(before, after *redisync.Upstream) {
	if before != nil && (after == nil || after.ID != before.ID) {
		if before.State == redisync.UpstreamLoading && before.URL != "" {
			im.Log.Error("import ended while loading; the data is incomplete", "source", before.Address())
			im.events.add("The import from %s ended while loading, so the data is incomplete", before.Address())
		} else {
			im.Log.Info("import ended", "source", before.Address())
			im.events.add("The import from %s ended", before.Address())
		}
		before = nil
	}
	if after == nil {
		return
	}
	if before == nil {
		im.Log.Warn("import started; client writes are refused", "source", after.Address(), "requested_by",
			after.RequestedBy)
		im.events.add("An import from %s started, requested by %s", after.Address(), after.RequestedBy)
	}
	if after.State == redisync.UpstreamLoading && (before == nil || before.State != redisync.UpstreamLoading) {
		im.Log.Warn("replacing all data", "source", after.Address(), "requested_by", after.RequestedBy)
		im.events.add("All data is being replaced with data from %s", after.Address())
	}
}
