package pubsub

import (
	"bytes"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
)

// inbox remembers the last batch that was received from a peer.
type inbox struct {
	mu   sync.Mutex // held while a batch is delivered
	last batchHeader
}

// receiveBatch is the listener for topicMessages. It acknowledges a batch once its messages are in the queues of their
// subscribers, so every message that is published after the acknowledgement follows them.
func (h *Hub) receiveBatch(from topology.MemberNumber, content []byte, respond func([]byte)) error {
	header, messages, ok := parseBatchHeader(content)
	if !ok || respond == nil {
		return errMalformed
	}
	in := &h.inboxes[from]
	in.mu.Lock()
	defer in.mu.Unlock()
	if header.incarnation != in.last.incarnation || header.serial > in.last.serial {
		in.last = header
		h.flushEvents() // The queued events may precede these messages.
		if err := h.deliverBatch(header, messages); err != nil {
			return err
		}
	}
	respond(nil)
	return nil
}

func (h *Hub) deliverBatch(header batchHeader, messages []byte) error {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if header.unlistedDrops > 0 {
		for _, sub := range h.sessions {
			sub.disconnect(reasonDropped)
		}
	}
	work := burst{hub: h}
	defer work.end()
	for len(messages) > 0 {
		m, rest, ok := parseMessage(messages)
		if !ok {
			return errMalformed
		}
		if messages = rest; m.kind == monitorKind {
			m.payload = bytes.Clone(m.payload)
		}
		h.received.Add(1)
		_, steps := h.deliverLocal(&m, delivery{remoteEvent: m.event, dropped: m.dropped})
		work.add(steps)
	}
	return nil
}
