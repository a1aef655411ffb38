package replication

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/cluster/replication/primary"
)

// A replica whose machine does not acknowledge packets is removed as quickly as a replica that gossip suspects. A
// replica that has merely stopped reading gets the longer timeout.
func TestUnreachableMachine(t *testing.T) {
	slowtest.Skip(t)
	p := newPair(t, 0)
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	local, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer local.Close()
	remote, err := listener.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	defer remote.Close()
	opts := p.primary.opts
	opts.Network = NewTestNetwork(t, true)
	l, replica := newTestLink(newTestWriter(t, local)), &remoteReplica{mgr: New(opts)}
	defer replica.mgr.Stop()
	defer l.fail(errClosed)
	replica.mgr.opts.Suspected, l.synchronous = neverSuspected, true
	replica.link.Store(l)
	replica.mgr.applied = p.topo.Load()
	dropped := func() (unresponsive bool) {
		for range primary.SuspectedSilentTicks + 1 {
			unresponsive = replica.checkHealth().Unresponsive
		}
		return unresponsive
	}
	l.Enqueue([]byte{frameReset})
	if dropped() {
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
	l.Enqueue([]byte{frameReset})
	p.workUntil("the kernel to retransmit", l.sock.Retransmitting)
	if !dropped() {
		t.Error("the unreachable replica was not removed")
	}
	l.synchronous = false // after removal, the replica would continue to receive the log
	p.workUntil("the link to fail, so that it is redialed", func() bool {
		replica.checkHealth()
		return l.cause() != nil
	})
}

func neverSuspected(topology.MemberNumber) bool { return false }
