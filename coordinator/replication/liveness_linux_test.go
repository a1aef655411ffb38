package replication

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/eventloop"
)

// A partner whose machine does not even acknowledge packets is dropped as early as one that gossip suspects. One that only does not read is not.
func TestUnreachableMachine(t *testing.T) {
	p := newPair(t, 0)
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	ours, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer ours.Close()
	remote, err := listener.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	defer remote.Close()
	l, o := newLink(ours), &remoteReplica{mgr: New(p.primary.opts)}
	defer o.mgr.Stop()
	defer l.fail(errClosed)
	o.mgr.opts.Suspected, l.synchronous = neverSuspected, true
	o.link.Store(l)
	dropped := func() bool {
		for range suspectedTimeoutTicks + 1 {
			o.tick()
		}
		return len(l.unresponsive) > 0
	}
	if l.Enqueue([]byte{frameGetInventory}); dropped() {
		t.Fatal("a partner that is busy is dropped")
	}
	l.silentTicks = 0
	raw, _ := remote.SyscallConn()
	_ = raw.Control(func(fd uintptr) { // a filter that lets no packet through
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}})
	})
	if err != nil {
		t.Skip("packets cannot be dropped here: ", err)
	}
	l.Enqueue([]byte{frameGetInventory})
	if p.until("the system sends again", func() bool { return eventloop.Retransmitting(l.sock) }); !dropped() {
		t.Error("it is waited for")
	}
	l.synchronous = false // it is dropped, and would go on to get the log
	p.until("the link is given up, so that another one is dialled", func() bool {
		o.tick()
		return l.cause() != nil
	})
}

func neverSuspected(topology.MemberNumber) bool { return false }
