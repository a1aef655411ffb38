package peer

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/wire"
)

// flood forwards r repeatedly, in iterations of perIteration requests, until Forward fails or limit requests have been
// sent.
func flood(n *node, a *recorder, r *wire.Request, seq, limit int) (sent int, refused bool) {
	for !refused && sent < limit {
		n.onLoop(func() {
			for range seq {
				if refused = !n.loop.Forward(2, r, n.conn, a, 0); refused {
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
		a := newRecorder(t)
		go func() { // the fake peer reads but never replies
			for {
				if _, err := readFrame(r.Conn); err != nil {
					return
				}
			}
		}()
		sent, refused := flood(n, a, n.request(5, "GET", key(1, 1)), 1000, 2*maxInFlight)
		if !refused || sent != maxInFlight {
			t.Errorf("%d requests are in flight", sent)
		}
		r.Close()
		for range sent {
			if o := a.next(); o.what != "unknown" {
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
			// sockets is an upper bound for the kernel's socket buffers.
			sockets = 16 << 20
			limit   = softUnsentLimit + sockets
		)
		set := n.request(5, "SET", key(1, 1), strings.Repeat("x", value))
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
		const sockets = 16 << 20
		message, sent := make([]byte, 1<<20), 0
		for ; sent < 2*maxPosted && n.net.Send(2, 0, message); sent += len(message) {
			n.onLoop(func() {})
		}
		if sent < maxPosted-len(message) || sent > maxPosted+sockets {
			t.Errorf("%d bytes were queued", sent)
		}
	})
}
