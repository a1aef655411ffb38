package session_test

import (
	"net"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/slot"
)

// yieldRecorder wraps a server and records the latest result of EndIteration, which reports whether the event loop may
// yield.
type yieldRecorder struct {
	*session.Server
	mayYield atomic.Bool
}

func (r *yieldRecorder) EndIteration(w any) bool {
	mayYield := r.Server.EndIteration(w)
	r.mayYield.Store(mayYield)
	return mayYield
}

// An event loop may yield unless one of its clients has a pending reply. It may yield again once the reply has arrived
// or the connection has been closed.
func TestMayYield(t *testing.T) {
	srv := newClient(t).server
	srv.Admission.SetLimits(&admission.Limits{
		Access: openAccess(), MaxClients: 10, MaxBulk: 1 << 20, MaxQuery: 1 << 20,
	})
	recorder := &yieldRecorder{Server: srv}
	driver, err := eventloop.New(eventloop.Options{Loops: 1}, recorder, func() int { return 0 })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(driver.Close)
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().(*net.TCPAddr)
	if err := driver.Serve(l, srv.Ports.Main.Open); err != nil {
		t.Fatal(err)
	}
	tc := &testCluster{t: t}
	h := srv.Shards.Get(srv.Topology.Load().Shard(slot.Of([]byte("k"))))
	for _, killed := range []bool{false, true} {
		c, err := net.DialTCP("tcp", nil, addr)
		if err != nil {
			t.Fatal(err)
		}
		tc.await("the shard's mailbox lock", h.TryLock)
		if _, err := c.Write([]byte(encodeLine("SET k v"))); err != nil {
			t.Fatal(err)
		}
		tc.await("the loop to stop yielding", func() bool { return h.QueueLen() > 0 && !recorder.mayYield.Load() })
		if killed {
			for _, s := range srv.Clients.List() {
				if s.Conn.Remote == c.LocalAddr().String() {
					s.Kill()
				}
			}
			tc.await("the loop to yield after the connection was closed", recorder.mayYield.Load)
			c.Close()
			h.Unlock()
			continue
		}
		h.Unlock()
		tc.await("the loop to yield after the reply", recorder.mayYield.Load)
		c.Close()
	}
}
