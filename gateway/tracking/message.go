package tracking

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/engine"
)

// topicCopies is the topic of what nodes tell each other. Each message is a list of records.
const topicCopies peer.Topic = 'C'

// The records.
const (
	recordForget     byte = iota + 1 // all clients are to forget all copies
	recordChange                     // a key, its readers, and who has changed it
	recordWide                       // the same, also for those that follow prefixes
	recordRedirected                 // a client, and the keys of which others have copies
	recordPrefixes                   // all that the sender's clients follow
)

// The first byte of an answer. In that to a message that was taken there follow the ids of clients that are gone.
const (
	answerTaken byte = iota + 1
	answerAgain      // later
)

var errMalformed = errors.New("malformed message about clients' copies")

// message is what was received.
type message struct {
	forget     bool
	changes    []engine.Invalidation
	wide       []engine.Invalidation // for clients that follow prefixes
	redirected []redirected
	follows    bool // the sender has told its prefixes
	prefixes   []string
}

// redirected are keys of which a client's copies are out of date, for another one that it has named.
type redirected struct {
	to   uint64
	keys []string // nil: all
}

func nodeOf(client uint64) directory.MemberNumber { return session.NodeOfClient(int64(client)) }

func appendText[T string | []byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// appendChange appends a change with those of its readers that are connected to a node, n in number.
func appendChange(b []byte, c *engine.Invalidation, wide bool, to directory.MemberNumber, n int) []byte {
	kind := recordChange
	if wide {
		kind = recordWide
	}
	b = appendText(binary.AppendUvarint(append(b, kind), c.Writer), c.Key)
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
	return appendTexts(binary.AppendUvarint(append(b, recordRedirected), to), keys)
}

func appendPrefixes(b []byte, prefixes []string) []byte {
	return appendTexts(append(b, recordPrefixes), prefixes)
}

func appendTexts(b []byte, list []string) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, text := range list {
		b = appendText(b, text)
	}
	return b
}

// reader reads numbers and texts. After an error it returns zeros.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) uint() uint64 {
	v, n := binary.Uvarint(r.b)
	if r.bad = r.bad || n <= 0; r.bad {
		return 0
	}
	r.b = r.b[n:]
	return v
}

// count reads the number of what follows, of at least a byte each.
func (r *reader) count() int {
	n := r.uint()
	if r.bad = r.bad || n > uint64(len(r.b)); r.bad {
		return 0
	}
	return int(n)
}

func (r *reader) text() string {
	n := r.count()
	text := string(r.b[:n])
	r.b = r.b[n:]
	return text
}

func (r *reader) texts() (list []string) {
	for range r.count() {
		list = append(list, r.text())
	}
	return list
}

func (m *message) parse(b []byte) error {
	in := reader{b: b}
	for len(in.b) > 0 && !in.bad {
		kind := in.b[0]
		in.b = in.b[1:]
		switch kind {
		case recordForget:
			m.forget = true
		case recordChange, recordWide:
			c := engine.Invalidation{Writer: in.uint(), Key: []byte(in.text())}
			for range in.count() {
				c.Readers = append(c.Readers, in.uint())
			}
			if m.changes = append(m.changes, c); kind == recordWide {
				m.wide = append(m.wide, c)
			}
		case recordRedirected:
			m.redirected = append(m.redirected, redirected{in.uint(), in.texts()})
		case recordPrefixes:
			m.follows, m.prefixes = true, in.texts()
		default:
			return errMalformed
		}
	}
	if in.bad {
		return errMalformed
	}
	return nil
}

// parseGone returns the ids of clients that are gone, by an answer; ok is false if the message was not taken.
func parseGone(response []byte, ok bool) (gone []uint64, taken bool) {
	if !ok || len(response) == 0 || response[0] != answerTaken {
		return nil, false
	}
	for in := (reader{b: response[1:]}); len(in.b) > 0 && !in.bad; {
		if id := in.uint(); !in.bad {
			gone = append(gone, id)
		}
	}
	return gone, true
}
