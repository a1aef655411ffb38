package nodeauth

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
)

const (
	// magic is the prefix of each side's first message. Its last byte is the handshake version.
	magic        = "TROUPE\x00\x01"
	nonceSize    = 32
	maxRecipient = 512 // bytes
)

// Status codes in the server's last message.
const (
	statusAccepted byte = iota
	statusMismatch
	statusWrongRecipient
)

var (
	// ErrProtocol reports that the other side does not speak the handshake.
	ErrProtocol = errors.New("the remote end is not a Troupe node, or only one side uses TLS")
	// ErrWrongRecipient reports that the client has the secret, but meant to reach another node or process.
	ErrWrongRecipient = errors.New("the connection was meant for another node")
)

// IsRejection reports whether Connect failed because one side rejected the other's secret, certificate or TLS settings,
// as opposed to a failure of the network or of a process.
func IsRejection(err error) bool {
	_, badCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)
	op, _ := errors.AsType[*net.OpError](err)
	alert := op != nil && op.Op == "remote error" // This is how crypto/tls reports an alert from the other side.
	return badCertificate || notTLS || alert || errors.Is(err, ErrMismatch) || errors.Is(err, ErrProtocol)
}

// Connect runs the client's side of the handshake, after the TLS handshake if conn is a *tls.Conn. recipient names the
// node that conn is meant to reach. Connect reads nothing beyond the handshake. It closes conn if it fails.
func (s Secret) Connect(ctx context.Context, conn net.Conn, purpose Purpose, recipient string) error {
	return s.handshake(ctx, conn, purpose, func(h *handshake) error {
		if err := h.sendNonce(h.clientNonce[:]); err != nil {
			return err
		}
		if err := h.readNonce(h.serverNonce[:]); err != nil {
			return err
		}
		request := append(binary.BigEndian.AppendUint16(nil, uint16(len(recipient))), recipient...)
		if _, err := conn.Write(append(request, h.proof(h.keys[0], "client", recipient)...)); err != nil {
			return err
		}
		var response [1 + sha256.Size]byte
		if _, err := io.ReadFull(conn, response[:]); err != nil {
			return err
		}
		switch {
		case response[0] == statusWrongRecipient:
			return ErrWrongRecipient
		case response[0] != statusAccepted || !h.verify(response[1:], "server", recipient):
			return s.Mismatch()
		}
		return nil
	})
}

// accept runs the server's side of the handshake. The server sends its proof only after it has verified the client's.
func (s Secret) accept(ctx context.Context, conn net.Conn, purpose Purpose, isRecipient func(string) bool) error {
	return s.handshake(ctx, conn, purpose, func(h *handshake) error {
		if err := h.readNonce(h.clientNonce[:]); err != nil {
			return err
		}
		if err := h.sendNonce(h.serverNonce[:]); err != nil {
			return err
		}
		var length [2]byte
		if _, err := io.ReadFull(conn, length[:]); err != nil {
			return err
		}
		n := int(binary.BigEndian.Uint16(length[:]))
		if n > maxRecipient {
			return ErrProtocol
		}
		request := make([]byte, n+sha256.Size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return err
		}
		recipient := string(request[:n])
		var response [1 + sha256.Size]byte
		var refusal error
		switch {
		case !h.verify(request[n:], "client", recipient):
			if purpose == Peer && h.isFileCheck(s, request[n:], recipient) {
				copy(response[1:], h.proof(h.keys[0], "server", recipient))
				refusal = io.EOF // The check is complete, and the connection must not be used.
				break
			}
			response[0], refusal = statusMismatch, s.Mismatch()
		case !isRecipient(recipient):
			response[0], refusal = statusWrongRecipient, fmt.Errorf("%w (%s)", ErrWrongRecipient, recipient)
		default:
			copy(response[1:], h.proof(h.keys[0], "server", recipient))
		}
		if _, err := conn.Write(response[:]); refusal == nil {
			return err
		}
		return refusal
	})
}

// handshake is the state of one side of a handshake.
type handshake struct {
	conn                     net.Conn
	keys                     [][]byte // see Secret.Keys
	clientNonce, serverNonce [nonceSize]byte
	tlsBinding               [32]byte // zero without TLS
}

// handshake calls exchange, and closes conn if exchange fails or ctx is done first.
func (s Secret) handshake(ctx context.Context, conn net.Conn, purpose Purpose, exchange func(*handshake) error) error {
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	h := &handshake{conn: conn, keys: s.Keys(purpose)}
	err := h.bindTLS()
	if err == nil {
		err = exchange(h)
	}
	if !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		conn.Close()
	}
	return err
}

func (h *handshake) bindTLS() error {
	conn, ok := h.conn.(*tls.Conn)
	if !ok {
		return nil
	}
	if err := conn.Handshake(); err != nil {
		return err
	}
	state := conn.ConnectionState()
	binding, err := state.ExportKeyingMaterial("EXPORTER-Channel-Binding", nil, len(h.tlsBinding))
	copy(h.tlsBinding[:], binding)
	return err
}

func (h *handshake) sendNonce(nonce []byte) error {
	_, _ = rand.Read(nonce) // rand.Read never fails.
	_, err := h.conn.Write(append([]byte(magic), nonce...))
	return err
}

func (h *handshake) readNonce(nonce []byte) error {
	var start [len(magic)]byte
	if _, err := io.ReadFull(h.conn, start[:]); err != nil {
		return err
	}
	if string(start[:]) != magic {
		return ErrProtocol
	}
	_, err := io.ReadFull(h.conn, nonce)
	return err
}

// proof returns the MAC of one role. The encoding is unambiguous because only the last field varies in length.
func (h *handshake) proof(key []byte, role, recipient string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write(slices.Concat([]byte(role), h.clientNonce[:], h.serverNonce[:], h.tlsBinding[:], []byte(recipient)))
	return mac.Sum(nil)
}

// verify reports whether the other side made its proof with one of the keys that this side accepts.
func (h *handshake) verify(proof []byte, role, recipient string) bool {
	return slices.ContainsFunc(h.keys, func(key []byte) bool {
		return hmac.Equal(proof, h.proof(key, role, recipient))
	})
}

// isFileCheck switches to the FileCheck keys of the secret on disk, and reports whether the client has used one.
func (h *handshake) isFileCheck(s Secret, proof []byte, recipient string) bool {
	onDisk, err := s.OnDisk()
	if err != nil {
		return false
	}
	h.keys = onDisk.Keys(FileCheck)
	return h.verify(proof, "client", recipient)
}
