package session_test

import (
	"strings"
	"testing"
	"time"
)

// An event loop can stall in the middle of an iteration, for example if the process is paused. The lease may expire
// during the stall, so it must be checked again for input that is read afterward.
func TestLeaseIsCheckedAfterEachRead(t *testing.T) {
	c := newClient(t)
	get := []byte(encodeLine("GET key:1"))
	c.session.Data(get)
	if got := string(c.conn.W.Buf); got != "$-1\r\n" {
		t.Fatalf("with a valid lease: got %q", got)
	}
	c.server.RenewLease(c.server.Clock.Elapsed() - time.Millisecond)
	c.conn.W.Buf = c.conn.W.Buf[:0]
	c.session.Data(get)
	if got := string(c.conn.W.Buf); !strings.HasPrefix(got, "-CLUSTERDOWN") {
		t.Errorf("after the lease expired between two reads in the same iteration: got %q", got)
	}
}
