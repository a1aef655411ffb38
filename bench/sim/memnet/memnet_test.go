package memnet

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupedb/troupe/actors/network"
)

const serverAddr = "127.0.1.2:80"

// pair is a connection from a client on host a to a server on host b.
type pair struct {
	*testing.T
	net            *Net
	a, b           *Host
	pa, pb         *Process
	client, server network.VirtualConn
}

func withPair(t *testing.T, test func(p *pair)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p := &pair{T: t, net: New(1, time.Millisecond)}
		p.a, p.b = p.net.AddHost(netip.MustParseAddr("127.0.1.1")), p.net.AddHost(netip.MustParseAddr("127.0.1.2"))
		p.pa, p.pb = p.a.Start(), p.b.Start()
		l, err := p.pb.Listen("tcp", serverAddr)
		p.expect(err, nil)
		client, err := p.pa.Dial(t.Context(), serverAddr)
		p.expect(err, nil)
		server, err := l.Accept()
		p.expect(err, nil)
		p.client, p.server = client.(network.VirtualConn), server.(network.VirtualConn)
		test(p)
	})
}

func (p *pair) expect(got, want error) {
	p.Helper()
	if !errors.Is(got, want) {
		p.Fatalf("got error %v, want %v", got, want)
	}
}

func (p *pair) write(c net.Conn, text string) {
	p.Helper()
	_, err := io.WriteString(c, text)
	p.expect(err, nil)
}

// expectRead reads from c until it fails or ten seconds have passed.
func (p *pair) expectRead(c net.Conn, want string, wantErr error) {
	p.Helper()
	p.expect(c.SetReadDeadline(time.Now().Add(10*time.Second)), nil)
	got, err := io.ReadAll(c)
	p.expect(err, wantErr)
	if string(got) != want {
		p.Fatalf("read %q, want %q", got, want)
	}
}

func (p *pair) expectDial(want error) {
	p.Helper()
	_, err := network.DialTimeout(p.Context(), p.pa, serverAddr, 5*time.Second)
	p.expect(err, want)
}

func TestDataArrivesInOrderBeforeClose(t *testing.T) {
	withPair(t, func(p *pair) {
		p.net.SetDelay(p.a, p.b, time.Second)
		p.write(p.client, "a")
		p.net.SetDelay(p.a, p.b, 0)
		p.write(p.client, "b")
		p.client.Close()
		p.expectRead(p.server, "ab", nil)
		p.expectRead(p.client, "", net.ErrClosed)
	})
}

func TestFullWindowBlocksWrites(t *testing.T) {
	withPair(t, func(p *pair) {
		p.expect(p.client.SetWriteDeadline(time.Now().Add(time.Second)), nil)
		n, err := p.client.Write(make([]byte, windowSize+1))
		p.expect(err, os.ErrDeadlineExceeded)
		if n != windowSize {
			t.Fatalf("wrote %d bytes", n)
		}
		p.expect(p.client.SetWriteDeadline(time.Time{}), nil)
		go func() { _, _ = p.server.Read(make([]byte, 1)) }()
		p.write(p.client, "a")
	})
}

func TestCutDelaysDataInOneDirection(t *testing.T) {
	withPair(t, func(p *pair) {
		p.net.Cut(p.a, p.b)
		p.write(p.client, "a")
		p.write(p.server, "b")
		p.expectRead(p.server, "", os.ErrDeadlineExceeded)
		p.expectRead(p.client, "b", os.ErrDeadlineExceeded)
		p.expectDial(context.DeadlineExceeded)
		if p.client.Unacknowledged() == 0 || p.server.Unacknowledged() == 0 {
			p.Fatal("an end does not retransmit")
		}
		p.client.Close()
		p.net.Repair(p.a, p.b)
		time.Sleep(maxRetransmitTimeout)
		p.expectRead(p.server, "a", nil)
	})
}

func TestAbortAndResetDiscardData(t *testing.T) {
	withPair(t, func(p *pair) {
		p.write(p.client, "a")
		p.client.Abort()
		p.expectRead(p.server, "", syscall.ECONNRESET)
	})
	withPair(t, func(p *pair) {
		p.write(p.client, "a")
		p.net.Reset(p.a, p.b, 80)
		p.expectRead(p.server, "", syscall.ECONNRESET)
		p.expectRead(p.client, "", syscall.ECONNRESET)
	})
}

func TestKilledProcessRefuses(t *testing.T) {
	withPair(t, func(p *pair) {
		p.write(p.server, "a")
		p.b.Kill()
		p.expectRead(p.client, "a", nil)
		p.expectDial(syscall.ECONNREFUSED)
		_, err := p.pb.Listen("tcp", serverAddr)
		p.expect(err, net.ErrClosed)
	})
}

func TestHostWithoutPowerIsSilent(t *testing.T) {
	withPair(t, func(p *pair) {
		p.b.PowerOff()
		p.expectRead(p.client, "", os.ErrDeadlineExceeded)
		p.expectDial(context.DeadlineExceeded)
		p.b.Start()
		p.write(p.client, "a")
		p.expectRead(p.client, "", syscall.ECONNRESET)
	})
	withPair(t, func(p *pair) {
		p.client.EnableProbes()
		p.b.PowerOff()
		p.expectRead(p.client, "", syscall.ETIMEDOUT)
	})
}

func TestPausedProcessStillAcknowledges(t *testing.T) {
	withPair(t, func(p *pair) {
		p.pb.Pause()
		p.write(p.client, "a")
		p.write(p.server, "b")
		p.expectRead(p.client, "", os.ErrDeadlineExceeded)
		p.expectDial(nil)
		if p.client.Unacknowledged() != 0 {
			p.Fatal("the client retransmits")
		}
		p.pb.Resume()
		p.expectRead(p.server, "a", os.ErrDeadlineExceeded)
		p.expectRead(p.client, "b", os.ErrDeadlineExceeded)
	})
}

func TestCutDropsPackets(t *testing.T) {
	withPair(t, func(p *pair) {
		from, err := p.pa.ListenPacket(":0")
		p.expect(err, nil)
		to, err := p.pb.ListenPacket(serverAddr)
		p.expect(err, nil)
		_, err = p.pb.ListenPacket(serverAddr)
		p.expect(err, syscall.EADDRINUSE)
		p.net.Cut(p.a, p.b)
		for _, text := range []string{"lost", "kept"} {
			_, err := from.WriteTo([]byte(text), to.LocalAddr())
			p.expect(err, nil)
			time.Sleep(time.Second)
			p.net.Repair(p.a, p.b)
		}
		buf := make([]byte, 4)
		_, sender, err := to.ReadFrom(buf)
		p.expect(err, nil)
		if string(buf) != "kept" || sender.String() != from.LocalAddr().String() {
			p.Fatalf("received %q from %v", buf, sender)
		}
	})
}

func TestBandwidthDelaysLargeWrites(t *testing.T) {
	withPair(t, func(p *pair) {
		const size = 2 * maxUnqueuedBytes
		p.b.SetBandwidth(size)
		began := time.Now() // The clock is virtual.
		for range 2 {
			p.write(p.client, string(make([]byte, size)))
		}
		_, err := io.ReadFull(p.server, make([]byte, 2*size))
		p.expect(err, nil)
		if took := time.Since(began).Round(time.Second); took != 2*time.Second {
			t.Errorf("the transfer took %v, want 2s", took)
		}
	})
}
