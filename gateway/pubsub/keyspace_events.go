package pubsub

import (
	"bytes"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/engine"
)

// maxQueuedEvents limits the number of queued keyspace events and subkeys. A shard that reaches the limit publishes the
// queued events itself, which applies backpressure and bounds the queue's memory.
const maxQueuedEvents = 1 << 16

// eventQueue holds the keyspace events that are waiting to be published.
type eventQueue struct {
	// pending is true while events are queued or being published.
	pending    atomic.Bool
	mu         sync.Mutex
	events     []engine.Event
	size       int        // the number of queued events and their subkeys
	publishing sync.Mutex // held while events are being published
}

// Notify implements engine.Effects. It queues a keyspace event for its subscribers. The engine has already filtered out
// the event classes that are not enabled.
func (h *Hub) Notify(event engine.Event) {
	if h.listeners.Load() == 0 {
		return
	}
	h.events.mu.Lock()
	h.events.events = append(h.events.events, event)
	h.events.size += 1 + len(event.Subkeys)
	full := h.events.size >= maxQueuedEvents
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
	work := burst{hub: h}
	defer work.end()
	for {
		h.events.mu.Lock()
		list := h.events.events
		h.events.events, h.events.size = nil, 0
		h.events.pending.Store(len(list) > 0)
		h.events.mu.Unlock()
		if len(list) == 0 {
			return
		}
		w := eventWriter{hub: h, work: &work, classes: h.shards.Config().Notify}
		for i := range list {
			w.publish(&list[i])
		}
	}
}

// eventWriter publishes keyspace events on the channels that are enabled.
type eventWriter struct {
	hub     *Hub
	work    *burst
	classes engine.Class
	channel []byte // reused for every message
}

func (w *eventWriter) publish(e *engine.Event) {
	name := []byte(e.Name)
	if w.classes&engine.NotifyKeyspace != 0 {
		w.send("__keyspace@", e.DB, e.Key, name)
	}
	if w.classes&engine.NotifyKeyevent != 0 {
		w.send("__keyevent@", e.DB, name, e.Key)
	}
	if len(e.Subkeys) > 0 {
		w.publishSubkeys(e, name)
	}
}

func (w *eventWriter) publishSubkeys(e *engine.Event, name []byte) {
	subkeys := joinCounted(e.Subkeys...)
	if w.classes&engine.NotifySubkeyspace != 0 {
		w.send("__subkeyspace@", e.DB, e.Key, join(name, '|', subkeys))
	}
	if w.classes&engine.NotifySubkeyevent != 0 {
		w.send("__subkeyevent@", e.DB, name, join(joinCounted(e.Key), '|', subkeys))
	}
	// A newline ends the key in these channels, so a key that contains one would be ambiguous.
	if w.classes&engine.NotifySubkeyspaceItem != 0 && bytes.IndexByte(e.Key, '\n') < 0 {
		for _, subkey := range e.Subkeys {
			w.send("__subkeyspaceitem@", e.DB, join(e.Key, '\n', subkey), name)
		}
	}
	if w.classes&engine.NotifySubkeyspaceEvent != 0 {
		w.send("__subkeyspaceevent@", e.DB, join(name, '|', e.Key), subkeys)
	}
}

// send publishes payload on the channel <prefix><db>__:<suffix>.
func (w *eventWriter) send(prefix string, db int, suffix, payload []byte) {
	w.channel = strconv.AppendInt(append(w.channel[:0], prefix...), int64(db), 10)
	w.channel = append(append(w.channel, "__:"...), suffix...)
	_, steps := w.hub.send(&message{kind: channelKind, name: w.channel, payload: payload, event: true}, nil)
	w.work.add(steps)
}

func join(a []byte, separator byte, b []byte) []byte { return slices.Concat(a, []byte{separator}, b) }

// joinCounted returns the names in the form <length>:<name>, separated by commas.
func joinCounted(names ...[]byte) (b []byte) {
	for i, name := range names {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(append(strconv.AppendInt(b, int64(len(name)), 10), ':'), name...)
	}
	return b
}

var _ engine.Effects = (*Hub)(nil)

// Announce publishes a message to this node's subscribers only. It is intended for events that every node detects
// independently.
func (h *Hub) Announce(name, payload string) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	h.deliverLocal(&message{kind: channelKind, name: []byte(name), payload: []byte(payload)}, delivery{})
}
