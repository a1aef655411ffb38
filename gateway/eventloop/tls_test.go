package eventloop

import (
	"bufio"
	"crypto/tls"
	"net"
	"testing"

	"github.com/troupedb/troupe/actors/certs"
)

// withTLS is the name of the driver configuration whose clients use TLS.
const withTLS = "epoll with TLS"

// withListener is a Driver that also closes a listener when it is closed.
type withListener struct {
	Driver
	l net.Listener
}

func (d withListener) Close() {
	d.l.Close()
	d.Driver.Close()
}

func tlsServer(t *testing.T, open Opener) TLSServer {
	pair, _ := certs.NewAuthority("test")
	cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{cert}}
	return TLSServer{Config: func() *tls.Config { return config }, Open: open, OnError: func(string, error) {}}
}

func clientHandshake(t *testing.T, sock net.Conn) net.Conn {
	c := tls.Client(sock, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}})
	if err := c.Handshake(); err != nil {
		t.Fatal(err)
	}
	return c
}

// byteWriter writes one byte at a time, and calls afterByte after each byte.
type byteWriter struct {
	net.Conn
	afterByte func()
}

func (w *byteWriter) Write(b []byte) (int, error) {
	for i := range b {
		if _, err := w.Conn.Write(b[i : i+1]); err != nil {
			return i, err
		}
		w.afterByte()
	}
	return len(b), nil
}

// A TLS record may arrive in arbitrary fragments. A truncated or forged record closes the connection.
func TestTLSRecordsInPieces(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		if h.tlsAddr == "" {
			return
		}
		h.tlsAddr = ""
		for _, last := range []string{"\x17\x03\x03\x00\x20half", "\x17\x03\x03\x00\x14forged, twenty bytes"} {
			c := h.dial()
			slow := &byteWriter{c.TCPConn, func() {}}
			secure := clientHandshake(t, slow)
			c.in, c.out, slow.afterByte = bufio.NewReader(secure), secure, func() { c.blockLoop()() }
			c.send("ewhole\n")
			c.expect("whole")
			before, release := h.closedCount(), c.blockLoop()
			c.TCPConn.Write([]byte(last))
			c.CloseWrite()
			release()
			h.await("the session to close", func() bool { return h.closedCount() > before })
		}
	})
}

// A TLS client can go away between its handshake and the adoption of its connection. The session must still get its
// input, and its address, on which protected mode depends.
func TestAdoptResetTLSConnection(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		h.addr, h.tlsAddr = l.Addr().String(), l.Addr().String()
		accepted := make(chan *tls.Conn, 1)
		go func() {
			defer close(accepted)
			if sock, err := l.Accept(); err == nil {
				if c := TLSServerConn(sock, tlsServer(t, nil).Config()); c.Handshake() == nil {
					accepted <- c
				}
			}
		}()
		c := h.dial()
		sock := <-accepted
		if sock == nil {
			t.Fatal("the handshake failed")
		}
		c.send("s\n")
		c.send("s\n")
		c.SetLinger(0)
		c.Close()
		if err := adoptRoundRobin(h.driver, sock, func(conn *Conn, worker any) Session {
			if conn.FinishInput = true; conn.Remote != c.LocalAddr().String() {
				t.Errorf("the client's address is %s, want %s", conn.Remote, c.LocalAddr())
			}
			return h.Open(conn, worker)
		}); err != nil {
			t.Fatal(err)
		}
		h.await("the session to close", func() bool { return h.closedCount() == 1 })
		if got := h.commandCount(); got != 2 {
			t.Errorf("%d commands were executed, want 2", got)
		}
	})
}
