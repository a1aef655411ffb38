package session_test

import (
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
)

// A loop may stand still in the middle of a turn, as its process is paused. What is read
// after that must not be answered by a lease that was valid before.
func TestLeaseIsCheckedAfterEachRead(t *testing.T) {
	c := newClient(t)
	get := []byte(encode("GET key:1"))
	c.session.Data(get)
	if got := string(c.conn.W.Buf); got != "$-1\r\n" {
		t.Fatalf("with a lease: %q", got)
	}
	c.server.RenewLease(clock.Now() - time.Millisecond)
	c.conn.W.Buf = c.conn.W.Buf[:0]
	c.session.Data(get)
	if got := string(c.conn.W.Buf); !strings.HasPrefix(got, "-CLUSTERDOWN") {
		t.Errorf("a lease that ended between two reads of one turn: %q", got)
	}
}
