package pubsub

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/actors/topology"
)

var errMalformed = errors.New("malformed pub/sub message")

// interest is the number of subscribers that a peer has for a topic.
type interest struct {
	node  topology.MemberNumber
	count uint32
	round uint64 // the peer's inboundState.round when this entry was last set
}

// topicKey identifies a topic.
type topicKey struct {
	kind kind
	name string
}

// interestUpdate is a message in which a node sends its subscriber counts to a peer. A large update is split across
// several messages.
type interestUpdate struct {
	flags       byte
	incarnation uint64 // the sender's incarnation
	serial      uint64 // sequence number of this message
	entries     []byte
}

// These are the flags of an interestUpdate.
const (
	updateFirst    byte = 1 << iota // starts a full update, which replaces earlier state once it is complete
	updateFull                      // part of a full update, as opposed to an incremental one
	updateLast                      // the sender has no further entries pending
	updateWantFull                  // the sender requests a full update from the receiver
	updateFlagsEnd
)

func (u *interestUpdate) append(dst []byte) []byte {
	dst = append(dst, u.flags)
	dst = binary.AppendUvarint(dst, u.incarnation)
	dst = binary.AppendUvarint(dst, u.serial)
	return append(dst, u.entries...)
}

func parseInterestUpdate(b []byte) (u interestUpdate, err error) {
	if len(b) == 0 || b[0] >= updateFlagsEnd {
		return interestUpdate{}, errMalformed
	}
	u.flags, b = b[0], b[1:]
	ok := true
	u.incarnation, b, ok = readUvarint(b, ok)
	u.serial, b, ok = readUvarint(b, ok)
	u.entries = b
	if ok {
		ok = u.each(func(kind, []byte, uint32) {}) // validate first, so that the update is applied atomically
	}
	if !ok {
		return interestUpdate{}, errMalformed
	}
	return u, nil
}

// appendEntry appends the subscriber count of a topic. A count of 0 removes the topic.
func appendEntry(dst []byte, key topicKey, count uint32) []byte {
	dst = binary.AppendUvarint(append(dst, byte(key.kind)), uint64(count))
	return append(binary.AppendUvarint(dst, uint64(len(key.name))), key.name...)
}

// each calls f for each entry. It returns false if the entries are malformed.
func (u *interestUpdate) each(f func(k kind, name []byte, count uint32)) bool {
	for b := u.entries; len(b) > 0; {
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
