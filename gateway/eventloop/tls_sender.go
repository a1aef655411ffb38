package eventloop

import (
	"crypto/tls"
	"sync"
	"syscall"
)

const (
	// recordBytes is how much output is encrypted at a time, which is the size of one TLS record.
	recordBytes = 16 << 10
	// maxEncrypted limits the encrypted output that is waiting for the socket. That output exceeds one record only if a
	// client keeps requesting key updates without reading the responses.
	maxEncrypted = 4 * recordBytes
)

// tlsSender sends the output of a tls.Conn without blocking. It keeps the part of a record that the socket does not
// accept, because crypto/tls cannot recover from a short write, and it encrypts no more data until that part is sent.
type tlsSender struct {
	conn         *tls.Conn
	tryWrite     func(b []byte) (n int, err error) // writes to the socket without blocking
	plaintextLen int                               // plaintext length of the record being sent

	// mu guards unsent and orders the writes to the socket, because the goroutine that reads from conn also writes to
	// it: it sends alerts and responds to key updates. mu is never held while calling conn or waiting for the socket.
	mu     sync.Mutex
	unsent []byte // encrypted output that the socket has not accepted
}

// sendRecord encrypts and sends up to recordBytes of b, and returns how many bytes of b it has sent. They only count as
// sent once the socket has accepted their whole record, so if n is 0, the next call must start with the same bytes.
// Calls must not be concurrent.
func (s *tlsSender) sendRecord(b []byte) (n int, err error) {
	if s.plaintextLen == 0 {
		if n, err = s.conn.Write(b[:min(len(b), recordBytes)]); err != nil {
			return 0, err
		}
		s.plaintextLen = n
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.unsent) > 0 {
		if n, err = s.tryWrite(s.unsent); n == 0 {
			return 0, err
		}
		s.unsent = s.unsent[n:]
	}
	n, s.plaintextLen, s.unsent = s.plaintextLen, 0, nil
	return n, nil
}

// writeEncrypted takes a record from crypto/tls, and buffers whatever the socket does not accept.
func (s *tlsSender) writeEncrypted(b []byte) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.unsent) == 0 {
		n, err = s.tryWrite(b)
	}
	if len(s.unsent)+len(b[n:]) > maxEncrypted {
		return 0, syscall.ENOBUFS
	}
	s.unsent = append(s.unsent, b[n:]...)
	return len(b), err
}
