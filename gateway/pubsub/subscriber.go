package pubsub

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/session"
)

// subscriber is a session that has subscriptions. The subscriptions are guarded by the hub's mutex, and the queue by
// mu.
type subscriber struct {
	s            *session.Session
	mailbox      *mailbox
	topics       [numKinds]map[string]uint64 // maps each name to its position in subscription order
	lastPosition uint64
	user         string // user name at the time of the latest subscription
	quota        searchQuota

	mu             sync.Mutex
	queue          [][]byte // messages waiting for the event loop to write them
	queuedBytes    int64    // total size of queue
	scheduled      bool     // the subscriber is in mailbox.scheduled
	closed         bool     // the subscriber was disconnected or removed
	softLimitTimer *time.Timer
}

func (sub *subscriber) add(k kind, name string) bool {
	if _, exists := sub.topics[k][name]; exists {
		return false
	}
	if sub.topics[k] == nil {
		sub.topics[k] = map[string]uint64{}
	}
	if k == patternKind {
		sub.quota.add([]byte(name), 1)
	}
	sub.lastPosition++
	sub.s.SubBytes += len(name)
	sub.topics[k][name] = sub.lastPosition
	sub.updateSessionCounts(k)
	return true
}

func (sub *subscriber) remove(k kind, name string) bool {
	if _, exists := sub.topics[k][name]; !exists {
		return false
	}
	if k == patternKind {
		sub.quota.add([]byte(name), -1)
	}
	delete(sub.topics[k], name)
	sub.s.SubBytes -= len(name)
	sub.updateSessionCounts(k)
	return true
}

// updateSessionCounts updates the subscription counts in the session. It runs on the session's event loop.
func (sub *subscriber) updateSessionCounts(k kind) {
	if k == monitorKind {
		sub.s.Monitors = len(sub.topics[k]) > 0
		return
	}
	sub.s.SubKinds[k] = len(sub.topics[k])
	sub.s.Subs = sub.total() - len(sub.topics[monitorKind])
}

func (sub *subscriber) total() (n int) {
	for k := range numKinds {
		n += len(sub.topics[k])
	}
	return n
}

func (sub *subscriber) names(k kind) []string {
	names := make([]string, 0, len(sub.topics[k]))
	for name := range sub.topics[k] {
		names = append(names, name)
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(sub.topics[k][a], sub.topics[k][b]) })
	return names
}

// post queues a message, or disconnects the subscriber if it is too far behind. It reports whether the message was
// queued. It may be called from any goroutine and never blocks.
func (sub *subscriber) post(msg []byte, limit *admission.OutputLimit) bool {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	if sub.closed {
		return false
	}
	size := int64(len(msg)) + 1
	before := sub.backlog()
	switch {
	case limit.Hard > 0 && before+size >= limit.Hard:
		sub.disconnectLocked(reasonOutputLimit)
		return false
	case limit.Soft > 0 && before < limit.Soft && before+size >= limit.Soft:
		sub.startSoftLimitTimer(limit)
	}
	sub.queue = append(sub.queue, msg)
	sub.queuedBytes += size
	if !sub.scheduled {
		sub.scheduled = true
		sub.mailbox.schedule(sub)
	}
	return true
}

// These are the reasons for disconnecting a subscriber.
const (
	reasonOutputLimit = "it exceeded client-output-buffer-limit"
	reasonFanOut      = "the copies of the message exceeded proto-max-reply-len"
	reasonPatterns    = "its patterns took too long to match"
	reasonDropped     = "another node could not send its messages to this node fast enough"
)

// disconnect closes the subscriber's connection. It may be called from any goroutine.
func (sub *subscriber) disconnect(reason string) {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	if !sub.closed {
		sub.disconnectLocked(reason)
	}
}

// isClosed reports whether the subscriber was disconnected or removed.
func (sub *subscriber) isClosed() bool {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	return sub.closed
}

// backlog returns the number of bytes that are queued or not yet sent to the client.
func (sub *subscriber) backlog() int64 { return sub.queuedBytes + sub.s.Conn.Unsent() }

// startSoftLimitTimer arranges to disconnect the subscriber if it is still over the soft limit after limit.SoftSeconds.
// The timer restarts each time the subscriber crosses the limit.
func (sub *subscriber) startSoftLimitTimer(limit *admission.OutputLimit) {
	delay := time.Duration(limit.SoftSeconds) * time.Second
	if sub.softLimitTimer != nil {
		sub.softLimitTimer.Reset(delay)
		return
	}
	sub.softLimitTimer = time.AfterFunc(delay, func() {
		sub.mu.Lock()
		defer sub.mu.Unlock()
		softLimit := sub.s.Server.Admission.Limits().Output[admission.ClassPubSub].Soft
		if !sub.closed && softLimit > 0 && sub.backlog() >= softLimit {
			sub.disconnectLocked(reasonOutputLimit)
		}
	})
}

// disconnectLocked drops the queue and closes the connection. The caller must hold sub.mu.
func (sub *subscriber) disconnectLocked(reason string) {
	sub.closed, sub.queue, sub.queuedBytes = true, nil, 0
	sub.s.Server.Stats.OutputDisconnects.Add(1)
	slog.Warn("disconnected a subscriber that would have missed a message",
		"client", sub.s.Conn.Remote, "reason", reason)
	sub.s.Conn.Post(sub.s.Conn.Close)
}

// close drops the queue and stops the timer of a subscriber that has been removed.
func (sub *subscriber) close() {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	sub.closed, sub.queue, sub.queuedBytes = true, nil, 0
	if sub.softLimitTimer != nil {
		sub.softLimitTimer.Stop()
	}
}

// flushQueue moves the queued messages to the connection's output. It runs on the session's event loop.
func (sub *subscriber) flushQueue() {
	sub.mu.Lock()
	queue := sub.queue
	sub.queue, sub.queuedBytes = nil, 0
	sub.mu.Unlock()
	if len(queue) > 0 {
		sub.s.Conn.AwaitCommit() // A message can reveal a write.
	}
	for _, msg := range queue {
		sub.writeMessage(msg)
	}
}

// writeMessage writes one message to the connection's output. It runs on the session's event loop.
func (sub *subscriber) writeMessage(msg []byte) {
	w := &sub.s.Conn.W
	switch {
	case msg[0] == monitorLinePrefix: // MONITOR lines are identical in RESP2 and RESP3
	case w.Resp3():
		w.Buf = append(w.Buf, '>')
	default:
		w.Buf = append(w.Buf, '*')
	}
	w.Buf = append(w.Buf, msg...)
	sub.s.Replies.OutputBytes += uint64(len(msg)) + 1
	sub.s.Server.Stats.NetOut.Add(uint64(len(msg)) + 1)
}

// mailbox collects the subscribers of one event loop that have messages to write.
type mailbox struct {
	worker any
	refs   int // number of subscribers; guarded by the hub's mutex

	mu        sync.Mutex
	scheduled []*subscriber
	spare     []*subscriber
}

// schedule arranges for the event loop to write the subscriber's queue. It posts drain to the loop only once for all
// the subscribers that are scheduled before drain runs.
func (mb *mailbox) schedule(sub *subscriber) {
	mb.mu.Lock()
	mb.scheduled = append(mb.scheduled, sub)
	first := len(mb.scheduled) == 1
	mb.mu.Unlock()
	if first {
		sub.s.Conn.PostLoop(mb.drain)
	}
}

// drain writes the queues of all scheduled subscribers.
func (mb *mailbox) drain() {
	mb.mu.Lock()
	due := mb.scheduled
	mb.scheduled, mb.spare = mb.spare[:0], nil
	mb.mu.Unlock()
	for _, sub := range due {
		sub.mu.Lock()
		sub.scheduled = false
		sub.mu.Unlock()
		if conn := sub.s.Conn; !conn.Closing() {
			conn.BorrowBuffer()
			sub.flushQueue()
			conn.Flush()
			sub.s.UpdateInfo(0)
		}
	}
	clear(due)
	mb.mu.Lock()
	mb.spare = due[:0]
	mb.mu.Unlock()
}

var _ session.Hub = (*Hub)(nil)
