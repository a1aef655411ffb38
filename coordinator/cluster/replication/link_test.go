package replication

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/actors/topology"
)

// newTestWriter returns a writer for sock that is released when the test ends.
func newTestWriter(t *testing.T, sock net.Conn) LinkWriter {
	t.Helper()
	w, err := NewTestNetwork(t, true).NewWriter(sock)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Disconnect)
	return w
}

// tcpPair returns the two ends of a TCP connection, whose buffers hold much less than a mebibyte.
func tcpPair(t *testing.T) (near, far net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if near, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close() })
	if far, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { far.Close() })
	if err := errors.Join(near.(*net.TCPConn).SetWriteBuffer(128<<10), far.(*net.TCPConn).SetReadBuffer(128<<10),
		far.SetDeadline(time.Now().Add(time.Minute))); err != nil {
		t.Fatal(err)
	}
	return near, far
}

// redirectedConn reads from in instead of its connection.
type redirectedConn struct {
	net.Conn
	in io.Reader
}

func (c *redirectedConn) Read(b []byte) (int, error) { return c.in.Read(b) }

// stalledLink is an encrypted link whose socket is full, because its replica has stopped reading within a TLS record.
type stalledLink struct {
	*replicaLink
	replica *tls.Conn
	stream  []byte // everything that the primary has sent or queued
}

func newStalledLink(t *testing.T, portable bool) stalledLink {
	pem, _ := certs.NewAuthority("test")
	cert, err := tls.X509KeyPair(pem.Cert, pem.Key)
	if err != nil {
		t.Fatal(err)
	}
	near, far := tcpPair(t)
	transport := &redirectedConn{far, far}
	sock := NewTestTLSClient(near, &tls.Config{InsecureSkipVerify: true})
	l := stalledLink{replica: tls.Server(transport, &tls.Config{Certificates: []tls.Certificate{cert}})}
	handshake := make(chan error, 1)
	go func() { handshake <- l.replica.Handshake() }()
	if err := errors.Join(sock.Handshake(), <-handshake); err != nil {
		t.Fatal(err)
	}

	network := NewTestNetwork(t, portable)
	l.replicaLink = newTestLink(newTestWriter(t, sock))
	var writer sync.WaitGroup
	writer.Go(l.writeLoop)
	t.Cleanup(func() {
		network.Close()
		writer.Wait()
	})
	if err := network.Adopt(sock, l.replicaLink); err != nil {
		t.Fatal(err)
	}

	// This goroutine acts as the primary's event loop, so the test hangs if sending blocks. It reuses its buffer, as
	// the log does.
	random, buf := rand.NewChaCha8([32]byte{}), make([]byte, 2*maxCoalescedBytes)
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.stream) < 2<<20 {
		frame := buf[:1+random.Uint64()%uint64(len(buf))]
		_, _ = random.Read(frame)
		l.send(make([]byte, lengthBytes), frame, false)
		l.stream = append(binary.LittleEndian.AppendUint32(l.stream, uint32(len(frame))), frame...)
	}
	if l.unsent == len(l.stream) || l.unsent < len(l.stream)/2 {
		t.Errorf("%d of %d bytes are queued, want those that the socket cannot hold", l.unsent, len(l.stream))
	}
	partialRecord := make([]byte, 10)
	if _, err := io.ReadFull(far, partialRecord); err != nil {
		t.Fatal(err)
	}
	transport.in = io.MultiReader(bytes.NewReader(partialRecord), far)
	return l
}

// A replica that stops reading blocks neither the sender nor the loop that reads the link. Each case also checks, in
// its cleanup, that the loop can close the link and that writeLoop then returns.
func TestReplicaStallsWithinTLSRecord(t *testing.T) {
	cases := map[string]func(*testing.T, stalledLink){
		"resumes": func(t *testing.T, l stalledLink) {
			got := make([]byte, len(l.stream))
			if _, err := io.ReadFull(l.replica, got); err != nil || !bytes.Equal(got, l.stream) {
				t.Error("the replica did not receive what was sent: ", err)
			}
		},
		"responds": func(t *testing.T, l stalledLink) {
			if _, err := l.replica.Write([]byte{1, 0, 0, 0, frameResponse}); err != nil {
				t.Fatal(err)
			}
			select {
			case <-l.responses:
			case <-l.done:
				t.Error(l.cause())
			}
		},
		"falls too far behind": func(t *testing.T, l stalledLink) {
			frame := make([]byte, 1<<20)
			for range maxUnsent/len(frame) + 1 {
				l.Enqueue(frame)
			}
			if err := l.cause(); !errors.Is(err, errSlow) {
				t.Errorf("the link's error is %v, want %v", err, errSlow)
			}
			if got, _ := io.ReadAll(l.replica); !bytes.HasPrefix(l.stream, got) {
				t.Error("the replica received bytes that were not sent")
			}
		},
		// The reading loop writes an alert while writeLoop waits for the socket.
		"forges a record": func(t *testing.T, l stalledLink) {
			if _, err := io.WriteString(l.replica.NetConn(), "\x17\x03\x03\x00\x14forged, twenty bytes"); err != nil {
				t.Fatal(err)
			}
			<-l.done
		},
	}
	for driver, portable := range map[string]bool{"epoll": false, "portable": true} {
		for name, check := range cases {
			t.Run(driver+"/"+name, func(t *testing.T) { check(t, newStalledLink(t, portable)) })
		}
	}
}

// A primary must learn that its link was refused, although the replica's writer has a descriptor of its own.
func TestRefusedLinkIsClosed(t *testing.T) {
	opts := newPair(t, 1).replica.opts
	opts.Network = NewTestNetwork(t, true)
	stopped := New(opts)
	stopped.Stop()
	replica, primary := tcpPair(t)
	stopped.Accept(&topology.Member{Number: 1, IncarnationID: 1}, replica)
	if _, err := primary.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the primary read %v, want EOF", err)
	}
}
