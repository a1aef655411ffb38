package replication

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
)

// A replica whose machine does not acknowledge packets is removed as quickly as one that gossip suspects. A replica
// that has merely stopped reading is not.
func TestUnreachableMachine(t *testing.T) {
	slowtest.Skip(t)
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
	opts := p.primary.opts
	opts.Network = NewTestNetwork(t, true)
	l, o := newLink(opts.Network.NewWriter(ours)), &remoteReplica{mgr: New(opts)}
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
		t.Fatal("a busy replica was removed")
	}
	l.silentTicks = 0
	raw, _ := remote.SyscallConn()
	_ = raw.Control(func(fd uintptr) { // attach a filter that drops all packets
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER,
			&unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}})
	})
	if err != nil {
		t.Skip("packets cannot be dropped here: ", err)
	}
	l.Enqueue([]byte{frameGetInventory})
	if p.until("the kernel to retransmit", l.sock.Retransmitting); !dropped() {
		t.Error("the unreachable replica was not removed")
	}
	l.synchronous = false // after removal, the replica would continue to receive the log
	p.until("the link to fail, so that it is redialed", func() bool {
		o.tick()
		return l.cause() != nil
	})
}

func neverSuspected(topology.MemberNumber) bool { return false }
