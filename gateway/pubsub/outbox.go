package pubsub

import (
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/session"
)

const (
	// maxBatchBytes is the size at which a batch takes no more messages.
	maxBatchBytes = 1 << 20
	// maxUnawaitedBytes limits the messages in an outbox for which no publisher is waiting, such as keyspace events.
	maxUnawaitedBytes = 64 << 20
	// maxOutboxBytes limits all messages in an outbox. Only many clients with very large messages can reach it, because
	// a waiting publisher sends nothing more.
	maxOutboxBytes = 1 << 30
	// maxDropNoticeBytes limits the memory for the channel names of dropped messages.
	maxDropNoticeBytes = 256 << 10
	// resendInterval is the delay before a batch is resent to a peer that still has other connections.
	resendInterval = 10 * time.Millisecond
)

// outbox delivers messages to one peer, in order and exactly once. One batch is in flight at a time, and it is resent
// until the peer acknowledges it. An outbox is safe for concurrent use.
//
// If the outbox is full, it drops the message and reports the loss to the peer before delivering any later message.
type outbox struct {
	hub         *Hub
	to          topology.MemberNumber
	incarnation uint64 // this node's incarnation

	mu             sync.Mutex
	batches        []*batch // oldest first
	bytes          int      // the size of all messages
	unawaitedBytes int
	drops          dropNotices
	inFlight       bool
	// late is set while publishers do not wait for the peer, because it has acknowledged nothing for confirmTimeout.
	late  bool
	timer *time.Timer // sets late; runs while there are batches
}

// batch is a sequence of messages that are sent and acknowledged together.
type batch struct {
	header         []byte // a batchHeader and drop notices; nil until the batch is first sent
	content        []byte // the encoded messages
	unawaitedBytes int
	publishers     []publisher // each is corked once for this entry
}

// publisher holds back replies until their messages have been acknowledged. It is a client's *eventloop.Conn, which
// must be corked on its event loop, or the *latch.Latch of a transaction or script.
type publisher interface {
	Cork()
	Uncork()
}

func (b *batch) releasePublishers() {
	for _, p := range b.publishers {
		p.Uncork()
	}
	clear(b.publishers)
	b.publishers = b.publishers[:0]
}

var batchPool = sync.Pool{New: func() any { return &batch{} }}

// recycle keeps the memory of an acknowledged batch for reuse, unless it is large.
func (b *batch) recycle() {
	if cap(b.content) <= maxBatchBytes {
		*b = batch{content: b.content[:0], publishers: b.publishers}
		batchPool.Put(b)
	}
}

// dropNotices describes the messages that have been dropped since the last new batch was sent.
type dropNotices struct {
	encoded  []byte // messages with the dropped flag
	listed   map[string]bool
	unlisted uint64
}

func (d *dropNotices) add(m message) {
	m.payload, m.dropped = nil, true
	switch notice := m.append(nil); {
	case d.listed[string(notice)]:
	case len(d.encoded)+len(notice) > maxDropNoticeBytes:
		d.unlisted++
	default:
		if d.listed == nil {
			d.listed = map[string]bool{}
		}
		d.encoded, d.listed[string(notice)] = append(d.encoded, notice...), true
	}
}

// newOutbox returns an empty outbox. The caller must hold h.mu.
func (h *Hub) newOutbox(to topology.MemberNumber) *outbox {
	o := &outbox{hub: h, to: to, incarnation: h.incarnation}
	o.timer = time.AfterFunc(confirmTimeout, func() { o.setLate(true) })
	o.timer.Stop()
	return o
}

// send sends a message. If publisher is not nil, its replies wait until the peer has queued the message for its
// subscribers.
func (o *outbox) send(m *message, publisher publisher) {
	o.mu.Lock()
	awaited := publisher != nil && !o.late && !o.hub.net.Suspected(o.to)
	b := o.enqueue(m, awaited)
	corks := awaited && (len(b.publishers) == 0 || b.publishers[len(b.publishers)-1] != publisher)
	if corks {
		publisher.Cork()
		b.publishers = append(b.publishers, publisher)
	}
	inFlight := o.inFlight
	o.mu.Unlock()
	switch conn, onLoop := publisher.(*eventloop.Conn); {
	case inFlight:
	case !awaited, !onLoop:
		o.Emit()
	case corks: // The batch collects the other messages of the event loop's iteration first.
		session.LoopOf(conn.Worker()).EmitLater(o)
	}
}

// enqueue adds a message to the last batch, or drops it if the outbox is full. It returns that batch.
func (o *outbox) enqueue(m *message, awaited bool) *batch {
	n := len(o.batches)
	if n == 0 {
		o.timer.Reset(confirmTimeout)
	}
	if n == 0 || o.batches[n-1].header != nil || len(o.batches[n-1].content) >= maxBatchBytes {
		o.batches = append(o.batches, batchPool.Get().(*batch))
	}
	b := o.batches[len(o.batches)-1]
	if o.bytes >= maxOutboxBytes || !awaited && o.unawaitedBytes >= maxUnawaitedBytes {
		o.drops.add(*m)
		return b
	}
	before := len(b.content)
	b.content = m.append(b.content)
	size := len(b.content) - before
	o.bytes += size
	if !awaited {
		b.unawaitedBytes, o.unawaitedBytes = b.unawaitedBytes+size, o.unawaitedBytes+size
	}
	return b
}

// Emit sends the oldest batch, unless it is already in flight. It implements peer.Emitter.
func (o *outbox) Emit() {
	o.mu.Lock()
	if o.inFlight || len(o.batches) == 0 {
		o.mu.Unlock()
		return
	}
	b := o.batches[0]
	if b.header == nil {
		header := batchHeader{o.incarnation, o.hub.lastBatch.Add(1), o.drops.unlisted}
		b.header, o.drops = append(header.append(nil), o.drops.encoded...), dropNotices{}
	}
	o.inFlight = true
	o.mu.Unlock()
	o.hub.net.StartQuery(o.to, topicMessages, b.header, b.content, o.onResponse)
}

func (o *outbox) onResponse(_ []byte, acknowledged bool) {
	o.mu.Lock()
	o.inFlight = false
	if acknowledged && len(o.batches) > 0 {
		o.late = false
		o.removeOldest().recycle()
	}
	o.mu.Unlock()
	switch {
	case acknowledged:
		o.Emit()
	case o.hub.net.Reachable(o.to): // Otherwise Hub.onPeerConnected resends the batch.
		time.AfterFunc(resendInterval, o.Emit)
	}
}

func (o *outbox) removeOldest() *batch {
	b := o.batches[0]
	b.releasePublishers()
	o.bytes, o.unawaitedBytes = o.bytes-len(b.content), o.unawaitedBytes-b.unawaitedBytes
	if o.batches = slices.Delete(o.batches, 0, 1); len(o.batches) == 0 {
		o.timer.Stop()
	} else {
		o.timer.Reset(confirmTimeout)
	}
	return b
}

// setLate makes publishers stop or start waiting for the peer.
func (o *outbox) setLate(late bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.late = late
	if late {
		for _, b := range o.batches {
			b.releasePublishers()
		}
	} else if len(o.batches) > 0 {
		o.timer.Reset(confirmTimeout)
	}
}

// expectsDelivery reports whether the peer's subscribers count as receivers of a message that is published now.
func (o *outbox) expectsDelivery() bool {
	if o.hub.net.Reachable(o.to) {
		return true
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.late && !o.hub.net.Suspected(o.to)
}

// discard drops all messages for a peer that is down or has left. The outbox must not be given any more.
func (o *outbox) discard() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.batches) > 0 {
		o.removeOldest()
	}
}
