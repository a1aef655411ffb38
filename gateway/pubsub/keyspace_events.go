package pubsub

import (
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/engine"
)

// maxNotes is how many keyspace events may wait to be published. A shard that makes one more
// publishes them itself: so it slows down, and their memory is bounded.
const maxQueuedEvents = 1 << 16

// notes are keyspace events that wait to be published.
type eventQueue struct {
	// some tells that events wait or are just being published.
	pending    atomic.Bool
	mu         sync.Mutex
	events     []keyspaceEvent
	publishing sync.Mutex // held while events are published
}

type keyspaceEvent struct {
	db         int
	event, key string
}

// Notify implements engine.Effects: it queues a keyspace event for its listeners. The engine has
// sorted out the classes of events that nobody has asked for.
func (h *Hub) Notify(db int, _ engine.Class, event string, key []byte) {
	if h.listeners.Load() == 0 {
		return
	}
	h.events.mu.Lock()
	h.events.events = append(h.events.events, keyspaceEvent{db, event, string(key)})
	full := len(h.events.events) >= maxQueuedEvents
	first := h.events.pending.CompareAndSwap(false, true)
	h.events.mu.Unlock()
	switch {
	case full:
		h.flushEvents()
	case first:
		go h.flushEvents()
	}
}

// flush publishes the events that wait. When it returns, all events queued before the call have
// been sent to their listeners.
func (h *Hub) flushEvents() {
	if !h.events.pending.Load() {
		return
	}
	h.events.publishing.Lock()
	defer h.events.publishing.Unlock()
	for {
		h.events.mu.Lock()
		list := h.events.events
		h.events.events = nil
		h.events.pending.Store(len(list) > 0)
		h.events.mu.Unlock()
		if len(list) == 0 {
			return
		}
		flags := h.server.Engine.Load().Notify
		var name []byte
		for i := range list {
			n := &list[i]
			if flags&engine.NotifyKeyspace != 0 {
				name = n.appendChannel(name[:0], "__keyspace@", n.key)
				h.send(topicEvent, channelKind, name, []byte(n.event), nil, h.server.PeerNet)
			}
			if flags&engine.NotifyKeyevent != 0 {
				name = n.appendChannel(name[:0], "__keyevent@", n.event)
				h.send(topicEvent, channelKind, name, []byte(n.key), nil, h.server.PeerNet)
			}
		}
	}
}

func (n *keyspaceEvent) appendChannel(b []byte, prefix, name string) []byte {
	b = strconv.AppendInt(append(b, prefix...), int64(n.db), 10)
	return append(append(b, "__:"...), name...)
}

var _ engine.Effects = (*Hub)(nil)

// Announce sends a message to the listeners on this node only. It is for news that every node finds out by itself.
func (h *Hub) Announce(name, message string) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	h.deliverLocal(channelKind, []byte(name), []byte(message), nil, false)
}
