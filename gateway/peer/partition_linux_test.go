package peer

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupedb/troupe/bench/slowtest"
)

// partition makes the kernel drop all packets for this end of the connection until heal is called.
func (r *rawConn) partition() (heal func()) {
	r.t.Helper()
	sock, err := r.Conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		r.t.Fatal(err)
	}
	_ = sock.Control(func(fd uintptr) {
		nothing := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, nothing)
	})
	if err != nil {
		r.t.Skip("packets cannot be dropped here: ", err)
	}
	return func() {
		_ = sock.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0)
		})
	}
}

// A write that was abandoned during a partition must not arrive after the partition heals, because it would overwrite
// newer writes.
func TestAbandonedWriteIsNotDelivered(t *testing.T) {
	n, _, r, _ := withFakePeer(t, options{})
	rec, heal := newRecorder(t), r.partition()
	n.forward(2, rec, 1, n.request(5, "SET", keyInShard(1, 1), "old"))
	n.onLoop(func() {}) // wait for the iteration that sent it to end
	n.net.Suspect(2, true)
	if o := rec.next(); o.kind != "unknown" {
		t.Fatal(o)
	}
	heal()
	// The other side only sends a reset when it receives a packet, so enable keepalives.
	_ = r.Conn.(*net.TCPConn).SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Second})
	if f, err := readFrame(r); err == nil {
		t.Errorf("the abandoned write arrived: %q", f.content)
	}
}

// Gossip does not suspect a peer that other nodes can reach. If only the path from this node is cut, requests must
// still fail and the peer must be redialed.
func TestPartitionBetweenTwoNodes(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	for name, arrives := range map[string]bool{"before the request": false, "before the reply": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, p, r, _ := withFakePeer(t, options{})
			rec := newRecorder(t)
			if !arrives {
				r.partition()
			}
			n.forward(2, rec, 1, n.request(5, "SET", keyInShard(1, 1), "x"))
			if arrives {
				r.frame()
				r.partition()
			}
			if o := rec.next(); o.kind != "unknown" {
				t.Error(o)
			}
			p.accept()
		})
	}
}
