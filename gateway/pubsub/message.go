package pubsub

import "encoding/binary"

// message is a published message, a keyspace event or a MONITOR line.
type message struct {
	kind          kind // never patternKind
	name, payload []byte
	// event is set for a keyspace event or MONITOR line. Cluster-mode clients receive those only from their own node,
	// because they subscribe to each node separately.
	event bool
	// dropped is set if another node had to drop the payload. The message's subscribers must be disconnected.
	dropped bool
}

// These flags share the first byte of an encoded message with its kind.
const (
	flagEvent = 1 << (4 + iota)
	flagDropped
)

// append encodes the message for a peer.
func (m *message) append(dst []byte) []byte {
	first := byte(m.kind)
	if m.event {
		first |= flagEvent
	}
	if m.dropped {
		first |= flagDropped
	}
	dst = append(binary.AppendUvarint(append(dst, first), uint64(len(m.name))), m.name...)
	return append(binary.AppendUvarint(dst, uint64(len(m.payload))), m.payload...)
}

// parseMessage decodes the first message in b, which must not be empty. The message aliases b.
func parseMessage(b []byte) (m message, rest []byte, ok bool) {
	m.kind, m.event, m.dropped = kind(b[0]&^(flagEvent|flagDropped)), b[0]&flagEvent != 0, b[0]&flagDropped != 0
	m.name, rest, ok = readBytes(b[1:], m.kind < numKinds && m.kind != patternKind)
	m.payload, rest, ok = readBytes(rest, ok)
	return m, rest, ok
}

func readBytes(b []byte, ok bool) (field, rest []byte, _ bool) {
	size, b, ok := readUvarint(b, ok)
	if !ok || size > uint64(len(b)) {
		return nil, nil, false
	}
	return b[:size], b[size:], true
}

// batchHeader precedes the messages that a node sends to a peer together.
type batchHeader struct {
	incarnation uint64 // the sender's incarnation
	serial      uint64 // increases with each of the sender's batches, so that a resent batch can be recognized
	// unlistedDrops is the number of dropped messages that the batch does not name. If there are any, all subscribers
	// must be disconnected.
	unlistedDrops uint64
}

func (h batchHeader) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, h.incarnation)
	return binary.AppendUvarint(binary.AppendUvarint(dst, h.serial), h.unlistedDrops)
}

func parseBatchHeader(b []byte) (h batchHeader, messages []byte, ok bool) {
	h.incarnation, b, ok = readUvarint(b, true)
	h.serial, b, ok = readUvarint(b, ok)
	h.unlistedDrops, b, ok = readUvarint(b, ok)
	return h, b, ok
}
