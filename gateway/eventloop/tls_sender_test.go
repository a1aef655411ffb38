package eventloop

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
)

// bufferedConn reads from a buffer.
type bufferedConn struct {
	net.Conn
	in *bytes.Buffer
}

func (c bufferedConn) Read(b []byte) (int, error) { return c.in.Read(b) }

// The socket may fill up at any byte of a record. Retries must then encrypt nothing more, and lose or repeat nothing.
func TestTLSSenderResumesWithinRecord(t *testing.T) {
	near, far := net.Pipe()
	client, clientTransport := asTLS(TLSClient(near, &tls.Config{InsecureSkipVerify: true}))
	server, serverTransport := asTLS(TLSServerConn(far, tlsServer(t, nil).Config()))
	handshake := make(chan error, 1)
	go func() { handshake <- server.Handshake() }()
	if err := errors.Join(client.Handshake(), <-handshake); err != nil {
		t.Fatal(err)
	}
	wire, room := new(bytes.Buffer), 0
	s := &tlsSender{conn: client, tryWrite: func(b []byte) (int, error) {
		n := min(len(b), room)
		room -= n
		return wire.Write(b[:n])
	}}
	clientTransport.sender, serverTransport.Conn = s, bufferedConn{far, wire}

	want := bytes.Repeat([]byte("0123456"), recordBytes)
	for rest := want; len(rest) > 0; room++ {
		n, err := s.sendRecord(rest)
		if err != nil || len(s.unsent) >= 2*recordBytes {
			t.Fatalf("%d bytes are buffered, and the error is %v", len(s.unsent), err)
		}
		rest = rest[n:]
	}
	if got, err := io.ReadAll(server); err != nil || !bytes.Equal(got, want) {
		t.Errorf("received %d bytes that differ from the %d sent: %v", len(got), len(want), err)
	}

	// Records that bypass sendRecord, as responses to key updates do, are limited too.
	if _, err := client.Write(want); !errors.Is(err, syscall.ENOBUFS) || len(s.unsent) > maxEncrypted {
		t.Errorf("%d bytes are buffered, and the error is %v", len(s.unsent), err)
	}
}
