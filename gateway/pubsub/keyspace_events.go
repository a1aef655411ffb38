package pubsub

import (
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/engine"
)

// maxQueuedEvents limits the number of queued keyspace events. A shard that reaches the limit publishes the queued
// events itself, which applies backpressure and bounds the queue's memory.
const maxQueuedEvents = 1 << 16

// eventQueue holds the keyspace events that are waiting to be published.
type eventQueue struct {
	// pending is true while events are queued or being published.
	pending    atomic.Bool
	mu         sync.Mutex
	events     []keyspaceEvent
	publishing sync.Mutex // held while events are being published
}

type keyspaceEvent struct {
	db         int
	event, key string
}

// Notify implements engine.Effects. It queues a keyspace event for its subscribers. The engine has already filtered out
// the event classes that are not enabled.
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

// flushEvents publishes the queued events. When it returns, all events queued before the call have been sent to their
// subscribers.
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
		flags := h.shards.Config().Notify
		var name []byte
		for i := range list {
			ev := &list[i]
			if flags&engine.NotifyKeyspace != 0 {
				name = ev.appendChannel(name[:0], "__keyspace@", ev.key)
				h.send(&message{kind: channelKind, name: name, payload: []byte(ev.event), event: true}, nil, delivery{})
			}
			if flags&engine.NotifyKeyevent != 0 {
				name = ev.appendChannel(name[:0], "__keyevent@", ev.event)
				h.send(&message{kind: channelKind, name: name, payload: []byte(ev.key), event: true}, nil, delivery{})
			}
		}
	}
}

func (e *keyspaceEvent) appendChannel(b []byte, prefix, name string) []byte {
	b = strconv.AppendInt(append(b, prefix...), int64(e.db), 10)
	return append(append(b, "__:"...), name...)
}

var _ engine.Effects = (*Hub)(nil)

// Announce publishes a message to this node's subscribers only. It is intended for events that every node detects
// independently.
func (h *Hub) Announce(name, payload string) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	h.deliverLocal(&message{kind: channelKind, name: []byte(name), payload: []byte(payload)}, delivery{})
}
