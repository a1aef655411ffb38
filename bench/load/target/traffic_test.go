package target

import (
	"io"
	"math"
	"net"
	"net/netip"
	"runtime"
	"testing"
)

// exchange connects to l, and sends the given number of requests of requestSize bytes, each answered by one byte. The
// connection stays open until the test ends.
func exchange(t *testing.T, l net.Listener, requests, requestSize int) {
	t.Helper()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	send := func(from, to net.Conn, size int) {
		buf := make([]byte, size)
		if _, err := from.Write(buf); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(to, buf); err != nil {
			t.Fatal(err)
		}
	}
	for range requests {
		send(client, server, requestSize)
		send(server, client, 1)
	}
}

func TestTrafficCountsOnlyConnectionsToItsListeners(t *testing.T) {
	var listeners [2]net.Listener
	for i := range listeners {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		listeners[i] = l
	}
	m := newTrafficMeter()
	m.listeners[netip.MustParseAddrPort(listeners[0].Addr().String())] = true
	const requests, requestSize = 50, 1000
	exchange(t, listeners[0], requests, requestSize)
	exchange(t, listeners[1], 10*requests, requestSize)
	got, err := m.read()
	if runtime.GOOS != "linux" {
		if err == nil {
			t.Fatalf("got %+v, want an error on a system without the counters", got)
		}
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	// Each message is one packet, to which acknowledgements add. The handshake counts as up to one byte in each
	// direction. The last byte may not have been acknowledged yet.
	const messages, payload = 2 * requests, requests * (requestSize + 1)
	if got.Packets < messages || got.Packets > 3*messages || got.Bytes < payload-1 || got.Bytes > payload+2 {
		t.Errorf("counted %+v for %d messages with %d bytes", got, messages, payload)
	}
}

func TestTrafficSurvivesClosedSocketsAndWrappedCounters(t *testing.T) {
	node := netip.MustParseAddrPort("127.0.0.1:7000")
	sameNumber := netip.MustParseAddrPort("127.0.0.2:7000")
	m := newTrafficMeter()
	m.listeners[node] = true
	m.add([]tcpSocket{
		{id: 1, local: node, packets: math.MaxUint32, bytes: 100},
		{id: 2, remote: node, packets: 5, bytes: 50},
	})
	before := m.total
	m.add([]tcpSocket{
		{id: 1, local: node, packets: 2, bytes: 130},
		{id: 3, remote: node, packets: 1, bytes: 4},
		{id: 4, remote: sameNumber, packets: 1000, bytes: 1000},
	})
	if got, want := m.total.Sub(before), (Traffic{Packets: 4, Bytes: 34}); got != want {
		t.Errorf("counted %+v, want %+v", got, want)
	}
}
