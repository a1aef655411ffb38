package tracking

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/engine"
)

// topicTracking identifies tracking messages on a peer connection. Each message is a list of records.
const topicTracking peer.Topic = 'C'

// These are the record types.
const (
	recordInvalidateAll   byte = iota + 1 // all clients must invalidate all keys
	recordChange                          // a changed key, its readers, and the client that changed it
	recordBroadcastChange                 // a recordChange that must also be sent to BCAST clients
	recordRedirected                      // a redirect target and the keys to invalidate
	recordPrefixes                        // all prefixes that the sender's clients track
)

// A response starts with a status byte. statusAccepted is followed by the IDs of the redirect targets that have
// disconnected.
const (
	statusAccepted byte = iota + 1
	statusRetry         // the message must be sent again later
)

var errMalformed = errors.New("malformed tracking message")

// message is a parsed tracking message from a peer.
type message struct {
	invalidateAll bool
	changes       []engine.Invalidation
	broadcast     []engine.Invalidation // the changes for BCAST clients
	redirected    []redirectedKeys
	hasPrefixes   bool // the message contains the sender's prefixes
	prefixes      []string
}

// redirectedKeys holds invalidations for a client that is another client's redirect target.
type redirectedKeys struct {
	target uint64
	keys   []string // nil means all keys
}

func nodeOf(client uint64) topology.MemberNumber { return session.NodeOfClient(int64(client)) }

func appendString[T string | []byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// appendChange appends a change record for the given node. The record lists only the key's readers that are connected
// to that node. numReaders must be the number of such readers.
func appendChange(b []byte, c *engine.Invalidation, broadcast bool, node topology.MemberNumber, numReaders int) []byte {
	kind := recordChange
	if broadcast {
		kind = recordBroadcastChange
	}
	b = appendString(binary.AppendUvarint(append(b, kind), c.Writer), c.Key)
	b = binary.AppendUvarint(b, uint64(numReaders))
	for _, id := range c.Readers {
		if nodeOf(id) == node {
			b = binary.AppendUvarint(b, id)
		}
	}
	return b
}

// appendRedirected appends the invalidations for a redirect target. An empty list means all keys.
func appendRedirected(b []byte, target uint64, keys []string) []byte {
	return appendStrings(binary.AppendUvarint(append(b, recordRedirected), target), keys)
}

func appendPrefixes(b []byte, prefixes []string) []byte {
	return appendStrings(append(b, recordPrefixes), prefixes)
}

func appendStrings(b []byte, list []string) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, text := range list {
		b = appendString(b, text)
	}
	return b
}

// reader decodes integers and strings. After an error, it returns zero values.
type reader struct {
	b      []byte
	failed bool
}

func (r *reader) readUint() uint64 {
	v, n := binary.Uvarint(r.b)
	if r.failed = r.failed || n <= 0; r.failed {
		return 0
	}
	r.b = r.b[n:]
	return v
}

// readCount reads an item count. It fails if the count exceeds the remaining input, because each item takes at least
// one byte.
func (r *reader) readCount() int {
	n := r.readUint()
	if r.failed = r.failed || n > uint64(len(r.b)); r.failed {
		return 0
	}
	return int(n)
}

func (r *reader) readString() string {
	n := r.readCount()
	text := string(r.b[:n])
	r.b = r.b[n:]
	return text
}

func (r *reader) readStrings() (list []string) {
	for range r.readCount() {
		list = append(list, r.readString())
	}
	return list
}

func (m *message) parse(b []byte) error {
	in := reader{b: b}
	for len(in.b) > 0 && !in.failed {
		kind := in.b[0]
		in.b = in.b[1:]
		switch kind {
		case recordInvalidateAll:
			m.invalidateAll = true
		case recordChange, recordBroadcastChange:
			c := engine.Invalidation{Writer: in.readUint(), Key: []byte(in.readString())}
			for range in.readCount() {
				c.Readers = append(c.Readers, in.readUint())
			}
			m.changes = append(m.changes, c)
			if kind == recordBroadcastChange {
				m.broadcast = append(m.broadcast, c)
			}
		case recordRedirected:
			m.redirected = append(m.redirected, redirectedKeys{in.readUint(), in.readStrings()})
		case recordPrefixes:
			m.hasPrefixes, m.prefixes = true, in.readStrings()
		default:
			return errMalformed
		}
	}
	if in.failed {
		return errMalformed
	}
	return nil
}

// parseResponse returns the IDs of the disconnected redirect targets in a response. ok is false if no response arrived.
// accepted is true only if the peer is known to have applied the message.
func parseResponse(response []byte, ok bool) (disconnected []uint64, accepted bool) {
	if !ok || len(response) == 0 || response[0] != statusAccepted {
		return nil, false
	}
	for in := (reader{b: response[1:]}); len(in.b) > 0 && !in.failed; {
		if id := in.readUint(); !in.failed {
			disconnected = append(disconnected, id)
		}
	}
	return disconnected, true
}
