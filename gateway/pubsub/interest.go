package pubsub

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/actors/topology"
)

var errMalformed = errors.New("malformed message of publish/subscribe")

// interest is how many listen to a topic on another node.
type interest struct {
	node  topology.MemberNumber
	count uint32
	round uint64 // of the list that had it last, or that was last when it changed
}

// topicKey names a topic.
type topicKey struct {
	kind kind
	name string
}

// list is one message of interests, of which there may be more to come.
type interestUpdate struct {
	flags       byte
	incarnation uint64 // of the sender's process
	serial      uint64 // of the message
	entries     []byte
}

// What a list is.
const (
	updateFirst    byte = 1 << iota // what was known before is out of date once the last part is there
	updateFull                      // a part of all that there is, not of what has changed
	updateLast                      // nothing is missing now
	updateWantFull                  // the sender knows nothing of the receiver's listeners
	updateFlagsEnd
)

func (l *interestUpdate) append(dst []byte) []byte {
	dst = append(dst, l.flags)
	dst = binary.AppendUvarint(dst, l.incarnation)
	dst = binary.AppendUvarint(dst, l.serial)
	return append(dst, l.entries...)
}

func parseInterestUpdate(b []byte) (l interestUpdate, err error) {
	if len(b) == 0 || b[0] >= updateFlagsEnd {
		return interestUpdate{}, errMalformed
	}
	l.flags, b = b[0], b[1:]
	ok := true
	l.incarnation, b, ok = readUvarint(b, ok)
	l.serial, b, ok = readUvarint(b, ok)
	l.entries = b
	if ok {
		ok = l.each(func(kind, []byte, uint32) {}) // so that it is taken as a whole or not
	}
	if !ok {
		return interestUpdate{}, errMalformed
	}
	return l, nil
}

// appendEntry adds how many listen to a topic, 0: nobody any more.
func appendEntry(dst []byte, key topicKey, count uint32) []byte {
	dst = binary.AppendUvarint(append(dst, byte(key.kind)), uint64(count))
	return append(binary.AppendUvarint(dst, uint64(len(key.name))), key.name...)
}

// each calls f with each entry. It is false if they are malformed.
func (l *interestUpdate) each(f func(k kind, name []byte, count uint32)) bool {
	for b := l.entries; len(b) > 0; {
		k, ok := kind(b[0]), true
		var count, size uint64
		count, b, ok = readUvarint(b[1:], ok)
		size, b, ok = readUvarint(b, ok)
		if !ok || k >= numKinds || count > 1<<32-1 || size > uint64(len(b)) {
			return false
		}
		f(k, b[:size], uint32(count))
		b = b[size:]
	}
	return true
}

func readUvarint(b []byte, ok bool) (uint64, []byte, bool) {
	if !ok {
		return 0, nil, false
	}
	v, n := binary.Uvarint(b)
	if n <= 0 {
		return 0, nil, false
	}
	return v, b[n:], true
}

// appendMessage makes a message for another node.
func appendMessage(dst []byte, k kind, name, message []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(k)), uint64(len(name)))
	return append(append(dst, name...), message...)
}

func parseMessage(b []byte) (k kind, name, message []byte, err error) {
	if len(b) == 0 || kind(b[0]) >= numKinds || kind(b[0]) == patternKind {
		return 0, nil, nil, errMalformed
	}
	size, rest, ok := readUvarint(b[1:], true)
	if !ok || size > uint64(len(rest)) {
		return 0, nil, nil, errMalformed
	}
	return kind(b[0]), rest[:size], rest[size:], nil
}
