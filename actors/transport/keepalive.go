package transport

import (
	"errors"
	"io"
	"net"
	"time"
)

var (
	errUnexpectedMessage = errors.New("unexpected message from peer")
	errClosed            = errors.New("connection closed by peer")
)

// keepalive is the encoding of an empty envelope.
const keepalive = 0

// silenceReader reads from a connection, and fails if nothing arrives for silenceTimeout. Any byte counts as a sign of
// life, so a large message may take longer than that on a slow network.
type silenceReader struct{ conn net.Conn }

func (r silenceReader) Read(b []byte) (int, error) {
	if err := r.conn.SetReadDeadline(time.Now().Add(silenceTimeout)); err != nil {
		return 0, err
	}
	return r.conn.Read(b)
}

// sendKeepalives writes keepalives to conn until done is closed or a write fails. The connection's reader detects the
// failure too.
func sendKeepalives(conn net.Conn, done <-chan struct{}) {
	ticker := time.NewTicker(keepaliveInterval)
	defer ticker.Stop()
	for {
		select {
		case <-done:
			return
		case <-ticker.C:
			if _, err := conn.Write([]byte{keepalive}); err != nil {
				return
			}
		}
	}
}

// readKeepalives reads from an outgoing connection until it ends, and returns the reason.
func readKeepalives(conn net.Conn) error {
	var b [1]byte
	for {
		if _, err := io.ReadFull(silenceReader{conn}, b[:]); errors.Is(err, io.EOF) {
			return errClosed
		} else if err != nil {
			return err
		}
		if b[0] != keepalive {
			return errUnexpectedMessage
		}
	}
}
