package peer

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// When a connection breaks, its requests may still be waiting in the other node's socket, mailboxes or lock queues. A
// client that was told UNKNOWN could then read a key, find no change, and repeat a write that takes effect after all.
// The sender therefore fences the connection before it reports that outcome.

const (
	// topicFence asks a node to close the inbound connection with the given ID. The response is fenceDone if that
	// connection is already closed, and all of its calls have ended.
	topicFence Topic = 'F'
	fenceDone        = "closed"

	// fenceTimeout is how long a fence may take. It is long enough for a hung node to be failed over.
	fenceTimeout = 3 * time.Second
	// fenceRetryInterval is the time between attempts.
	fenceRetryInterval = 10 * time.Millisecond
)

// Fence keeps the requests of one broken connection from running later. It is safe for concurrent use.
type Fence struct {
	net         *Network
	to          topology.MemberNumber
	incarnation uint64
	conn        uint64 // see hello.conn

	mu       sync.Mutex
	waiters  []func(fenced bool)
	finished bool
	fenced   bool
}

// Await calls done once, on any goroutine. If fenced is true, each of the connection's requests has either run or never
// will. Otherwise the other node could not be reached within fenceTimeout. done must not block or use the Fence.
func (f *Fence) Await(done func(fenced bool)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.finished {
		done(f.fenced)
	} else if f.waiters = append(f.waiters, done); len(f.waiters) == 1 {
		go func() { f.finish(f.run()) }()
	}
}

func (f *Fence) finish(fenced bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, done := range f.waiters {
		done(fenced)
	}
	f.waiters, f.finished, f.fenced = nil, true, fenced
}

// run reports whether the connection was fenced in time. That is also the case if the other node's incarnation has
// ended. A refused connection proves nothing, because a firewall can refuse it on behalf of a running process.
func (f *Fence) run() bool {
	n := f.net
	ctx, cancel := context.WithTimeout(n.ctx, fenceTimeout)
	defer cancel()
	for ; ctx.Err() == nil; sleep(ctx, fenceRetryInterval) {
		m := n.Shards.Topology.Load().Member(f.to)
		if m == nil || m.Incarnation != f.incarnation {
			return true
		}
		response, err := QueryAndWait(ctx, n, f.to, topicFence, binary.LittleEndian.AppendUint64(nil, f.conn))
		if err == nil && string(response) == fenceDone {
			return true
		}
	}
	return false
}

// handleFence is the listener for topicFence.
func (n *Network) handleFence(_ topology.MemberNumber, content []byte, respond func([]byte)) error {
	if len(content) != 8 || respond == nil {
		return errFrame
	}
	if found, open := n.inbound.Load(binary.LittleEndian.Uint64(content)); open {
		conn := found.(*inboundConn).conn
		conn.Post(conn.Close)
		respond(nil)
	} else {
		respond([]byte(fenceDone))
	}
	return nil
}
