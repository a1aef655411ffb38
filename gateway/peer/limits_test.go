package peer

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/wire"
)

// flood forwards r repeatedly, in iterations of perIteration requests, until Forward fails or limit requests have been
// sent.
func flood(n *node, rec *recorder, r *wire.Request, perIteration, limit int) (sent int, refused bool) {
	for !refused && sent < limit {
		n.onLoop(func() {
			for range perIteration {
				if refused = !n.loop.Forward(2, r, n.conn, rec, 0); refused {
					return
				}
				sent++
			}
		})
	}
	return sent, refused
}

// At most maxInFlight requests may be in flight.
func TestTooManyRequests(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		n, _, r, _ := withFakePeer(t, options{portable: portable})
		rec := newRecorder(t)
		go func() { // the fake peer reads but never replies
			for {
				if _, err := readFrame(r.Conn); err != nil {
					return
				}
			}
		}()
		sent, refused := flood(n, rec, n.request(5, "GET", keyInShard(1, 1)), 1000, 2*maxInFlight)
		if !refused || sent != maxInFlight {
			t.Errorf("%d requests are in flight", sent)
		}
		r.Close()
		for range sent {
			if o := rec.next(); o.kind != "unknown" {
				t.Fatal(o)
			}
		}
	})
}

// Requests for a peer that does not read cannot exhaust this node's memory.
func TestTooManyBytes(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		n, _, _, _ := withFakePeer(t, options{portable: portable})
		const (
			value = 64 << 10
			// socketBuffers is an upper bound on the size of the kernel's socket buffers.
			socketBuffers = 16 << 20
			limit         = softUnsentLimit + socketBuffers
		)
		set := n.request(5, "SET", keyInShard(1, 1), strings.Repeat("x", value))
		sent, refused := flood(n, newRecorder(t), set, 10, 4*limit/value)
		if !refused || sent < softUnsentLimit/value || sent*value > limit {
			t.Errorf("%d bytes were queued", sent*value)
		}
	})
}

// Messages that other goroutines post are bounded too, even though the loop dequeues them immediately.
func TestTooManyMessages(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		n, _, _, _ := withFakePeer(t, options{portable: portable})
		const socketBuffers = 16 << 20
		message, sent := make([]byte, 1<<20), 0
		for ; sent < 2*maxPosted && n.net.Send(2, 0, message); sent += len(message) {
			n.onLoop(func() {})
		}
		if sent < maxPosted-len(message) || sent > maxPosted+socketBuffers {
			t.Errorf("%d bytes were queued", sent)
		}
	})
}
