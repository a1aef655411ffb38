package membership

import (
	"encoding/binary"
	"flag"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

// badPackets is the number of invalid packets to send. For a longer run, use: go test -run TestBadInput
// ./actors/membership -bad-packets 1000000
var badPackets = flag.Int("bad-packets", 10_000, "number of invalid packets and connections sent by TestBadInput")

// tap is a proxy between two nodes that records their UDP and TCP traffic.
type tap struct {
	port    int
	to      string
	mu      sync.Mutex
	packets [][]byte
	streams [][]byte
}

func newTap(t *testing.T, port int, to string) *tap {
	t.Helper()
	p := &tap{port: port, to: to}
	addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	udp, err := net.ListenPacket("udp", addr)
	if err != nil {
		t.Fatal(err)
	}
	tcp, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = udp.Close(); _ = tcp.Close() })
	go p.relayPackets(udp)
	go p.relayStreams(tcp)
	return p
}

func (p *tap) relayPackets(udp net.PacketConn) {
	to, _ := net.ResolveUDPAddr("udp", p.to)
	buf := make([]byte, 65536)
	for {
		n, _, err := udp.ReadFrom(buf)
		if err != nil {
			return
		}
		p.record(&p.packets, buf[:n])
		_, _ = udp.WriteTo(buf[:n], to)
	}
}

func (p *tap) relayStreams(tcp net.Listener) {
	for {
		in, err := tcp.Accept()
		if err != nil {
			return
		}
		go func() {
			defer in.Close()
			out, err := net.Dial("tcp", p.to)
			if err != nil {
				return
			}
			defer out.Close()
			go func() {
				var recorded []byte
				buf := make([]byte, 65536)
				for {
					n, err := in.Read(buf)
					recorded = append(recorded, buf[:n]...)
					_, _ = out.Write(buf[:n])
					if err != nil {
						p.record(&p.streams, recorded)
						return
					}
				}
			}()
			_, _ = io.Copy(in, out)
		}()
	}
}

func (p *tap) record(dst *[][]byte, b []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(*dst) < 200 {
		*dst = append(*dst, append([]byte(nil), b...))
	}
}

func (p *tap) recorded() (packets, streams [][]byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.packets, p.streams
}

// TestBadInput sends random bytes, and truncated, corrupted and replayed real traffic, over UDP and TCP. Nothing may
// panic, the member list must not change, and the invalid input must be counted but rarely logged.
func TestBadInput(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	base := freeBasePort(t)
	output := &logs{}
	c := testConfig(t, base, "a")
	c.Logger = output.logger()
	a := start(t, c)
	// b advertises the tap's address, so a's traffic to b passes through the tap.
	c = testConfig(t, base, "b")
	c.Logger, c.Port, c.Advertise = output.logger(), base+1, net.JoinHostPort("127.0.0.1", strconv.Itoa(base+2))
	tap := newTap(t, base+2, net.JoinHostPort("127.0.0.1", strconv.Itoa(base+1)))
	b := start(t, c)
	if err := a.Join([]string{net.JoinHostPort("127.0.0.1", strconv.Itoa(tap.port))}); err != nil {
		t.Fatal(err)
	}
	awaitView(t, a, "b", aliveView(b))
	eventually(t, "the tap sees packets and connections", func() bool {
		packets, streams := tap.recorded()
		return len(packets) > 5 && len(streams) > 0
	})
	startedAt := time.Now()
	packets, streams := tap.recorded()
	sendBadInput(t, b.conf.Port, packets, streams, *badPackets/2)
	// On a busy machine most packets are dropped before they reach the receiver, so send more if necessary.
	for end := time.Now().Add(testTimeout); b.Stats().BadInput < uint64(*badPackets)/20; {
		if time.Now().After(end) {
			t.Errorf("only %d invalid packets were counted", b.Stats().BadInput)
			break
		}
		sendBadInput(t, b.conf.Port, packets, streams, *badPackets/20)
	}
	awaitView(t, a, "b", aliveView(b))
	awaitView(t, b, "a", aliveView(a))
	if n, limit := strings.Count(output.String(), "level=WARN"), 2+int(time.Since(startedAt)/warnInterval); n > limit {
		t.Errorf("%d warnings in %v:\n%s", n, time.Since(startedAt), output)
	}
}

// sendBadInput sends count invalid inputs to a gossip port, mostly as UDP packets.
func sendBadInput(t *testing.T, port int, packets, streams [][]byte, count int) {
	t.Helper()
	to := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	udp, err := net.Dial("udp", to)
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	r := rand.New(rand.NewPCG(1, uint64(port)))
	for i := range count {
		if i%50 != 0 {
			_, _ = udp.Write(corrupt(r, packets))
			if i%200 == 1 {
				time.Sleep(time.Millisecond) // Avoid overflowing the socket buffer.
			}
			continue
		}
		tcp, err := net.Dial("tcp", to)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = tcp.Write(corrupt(r, streams))
		_ = tcp.(*net.TCPConn).CloseWrite()
		_ = tcp.SetReadDeadline(time.Now().Add(testTimeout))
		_, _ = io.Copy(io.Discard, tcp)
		_ = tcp.Close()
	}
}

// corrupt returns random bytes, or one of the recorded messages, possibly damaged.
func corrupt(r *rand.Rand, samples [][]byte) []byte {
	random := func(n int) []byte {
		b := make([]byte, n)
		for i := range b {
			b[i] = byte(r.Uint32())
		}
		return b
	}
	b := append([]byte(nil), samples[r.IntN(len(samples))]...)
	if len(b) == 0 { // The connection was closed before any data arrived.
		return random(1 + r.IntN(300))
	}
	switch r.IntN(6) {
	case 0:
		return random(1 + r.IntN(300))
	case 1: // a valid message type with a random body
		b = random(2 + r.IntN(100))
		b[0] = byte(r.IntN(15))
		return b
	case 2:
		return b[:r.IntN(len(b)+1)]
	case 3: // a few changed bytes
		for range 1 + r.IntN(4) {
			b[r.IntN(len(b))] = byte(r.Uint32())
		}
		return b
	case 4: // a changed length field
		if at := r.IntN(len(b)); at+4 <= len(b) {
			binary.BigEndian.PutUint32(b[at:], r.Uint32())
		}
		return b
	default:
		return b // replayed
	}
}
