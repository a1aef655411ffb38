package tracking

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/engine"
)

// topicCopies is the topic of what nodes tell each other. Each message is a list of records.
const topicTracking peer.Topic = 'C'

// The records.
const (
	recordInvalidateAll   byte = iota + 1 // all clients are to forget all copies
	recordChange                          // a key, its readers, and who has changed it
	recordBroadcastChange                 // the same, also for those that follow prefixes
	recordRedirected                      // a client, and the keys of which others have copies
	recordPrefixes                        // all that the sender's clients follow
)

// The first byte of an answer. In that to a message that was taken there follow the ids of clients that are gone.
const (
	statusAccepted byte = iota + 1
	statusRetry         // later
)

var errMalformed = errors.New("malformed message about clients' copies")

// message is what was received.
type message struct {
	invalidateAll bool
	changes       []engine.Invalidation
	broadcast     []engine.Invalidation // for clients that follow prefixes
	redirected    []redirectedKeys
	hasPrefixes   bool // the sender has told its prefixes
	prefixes      []string
}

// redirected are keys of which a client's copies are out of date, for another one that it has named.
type redirectedKeys struct {
	to   uint64
	keys []string // nil: all
}

func nodeOf(client uint64) topology.MemberNumber { return session.NodeOfClient(int64(client)) }

func appendString[T string | []byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// appendChange appends a change with those of its readers that are connected to a node, n in number.
func appendChange(b []byte, c *engine.Invalidation, broadcast bool, to topology.MemberNumber, n int) []byte {
	kind := recordChange
	if broadcast {
		kind = recordBroadcastChange
	}
	b = appendString(binary.AppendUvarint(append(b, kind), c.Writer), c.Key)
	b = binary.AppendUvarint(b, uint64(n))
	for _, id := range c.Readers {
		if nodeOf(id) == to {
			b = binary.AppendUvarint(b, id)
		}
	}
	return b
}

// appendRedirected appends keys for a client; all, if there are none.
func appendRedirected(b []byte, to uint64, keys []string) []byte {
	return appendStrings(binary.AppendUvarint(append(b, recordRedirected), to), keys)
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

// reader reads numbers and texts. After an error it returns zeros.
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

// count reads the number of what follows, of at least a byte each.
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
			if m.changes = append(m.changes, c); kind == recordBroadcastChange {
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

// parseGone returns the ids of clients that are gone, by an answer; ok is false if the message was not taken.
func parseResponse(response []byte, ok bool) (gone []uint64, accepted bool) {
	if !ok || len(response) == 0 || response[0] != statusAccepted {
		return nil, false
	}
	for in := (reader{b: response[1:]}); len(in.b) > 0 && !in.failed; {
		if id := in.readUint(); !in.failed {
			gone = append(gone, id)
		}
	}
	return gone, true
}
