package session_test

import (
	"net"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/session"
)

// overhearing notes what the server says at the end of each turn.
type yieldRecorder struct {
	*session.Server
	mayYield atomic.Bool
}

func (o *yieldRecorder) EndIteration(w any) bool {
	now := o.Server.EndIteration(w)
	o.mayYield.Store(now)
	return now
}

// A loop has time unless one of its clients waits for what others do, and it has again
// once they have answered or the client has gone.
func TestMayYield(t *testing.T) {
	srv := newClient(t).server
	srv.Limits.Store(&session.Limits{Access: openAccess(), MaxClients: 10, MaxBulk: 1 << 20, MaxQuery: 1 << 20})
	o := &yieldRecorder{Server: srv}
	driver, err := eventloop.New(eventloop.Options{Loops: 1}, o, func() int { return 0 })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(driver.Close)
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	at := l.Addr().(*net.TCPAddr)
	if err := driver.Serve(l, srv.Ports.Plain.Open); err != nil {
		t.Fatal(err)
	}
	tc := &testCluster{t: t}
	h := srv.Env.Shards[srv.Env.ShardOf([]byte("k"))]
	for _, leaves := range []bool{false, true} {
		c, err := net.DialTCP("tcp", nil, at)
		if err != nil {
			t.Fatal(err)
		}
		tc.await("the shard", h.Mailbox.TryLock)
		if _, err := c.Write([]byte(encode("SET k v"))); err != nil {
			t.Fatal(err)
		}
		tc.await("a loop whose client waits", func() bool { return h.Mailbox.UserMessageCount() > 0 && !o.mayYield.Load() })
		if leaves {
			if err := c.SetLinger(0); err != nil { // it resets: one that only ends its input has its answer first
				t.Fatal(err)
			}
			c.Close()
			tc.await("a loop whose client has gone", o.mayYield.Load)
			h.Mailbox.Unlock()
			continue
		}
		h.Mailbox.Unlock()
		tc.await("a loop whose client has its answer", o.mayYield.Load)
		c.Close()
	}
}
