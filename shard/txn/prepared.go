package txn

import (
	"encoding/binary"
	"math"
)

// Prepared describes a transaction that is prepared on a shard. It holds all that a new primary of the shard needs to
// restore the transaction's locks and changes.
type Prepared struct {
	ID ID
	// Saga identifies the transaction's coordinator and is also its age. Attempt numbers the coordinator's attempts.
	Saga, Attempt uint64
	// Changes holds the changes to the shard's keys as operations for a keyspace.Import. It is empty if the transaction
	// only read from the shard.
	Changes []byte
	// Participants holds all shards on which the transaction has locks. A sweep needs them.
	Participants ShardSet
	// Locks includes the keys that were only read, because they must not change before the decision either.
	Locks   []Lock
	AllKeys bool // The transaction has locked all keys of the shard.
	Shared  bool // The locks are shared.
}

// Lock is a key that a prepared transaction has locked.
type Lock struct {
	DB   uint8
	Name []byte
}

// maxSize returns an upper bound on the size of the encoding in bytes.
func (p *Prepared) maxSize() int {
	const fixedBytes, lockBytes = 8*binary.MaxVarintLen64 + 2, 2 + binary.MaxVarintLen32
	n := fixedBytes + len(p.Changes) + len(p.Participants)
	for i := range p.Locks {
		n += lockBytes + len(p.Locks[i].Name)
	}
	return n
}

func (p *Prepared) append(dst []byte) []byte {
	dst = appendBytes(appendUint(appendUint(appendID(dst, p.ID), p.Saga), p.Attempt), p.Changes)
	dst = appendBytes(dst, p.Participants)
	dst = appendList(dst, p.Locks, func(dst []byte, l Lock) []byte {
		return appendBytes(appendUint(dst, uint64(l.DB)), l.Name)
	})
	return appendBool(appendBool(dst, p.AllKeys), p.Shared)
}

// preparedHead reads the fields of a Prepared up to Changes, which are all that an ordinary commit needs. The result
// points into the input.
func (r *reader) preparedHead() Prepared {
	return Prepared{ID: r.id(), Saga: r.uint(), Attempt: r.uint(), Changes: r.bytes()}
}

// parsePrepared decodes a Prepared. The result points into b.
func parsePrepared(b []byte) (Prepared, error) {
	r := newReader(b)
	p := r.preparedHead()
	p.Participants = r.bytes()
	if _, err := p.Participants.decode(); err != nil {
		return p, err
	}
	for n := r.length(); n > 0 && !r.failed; n-- {
		p.Locks = append(p.Locks, Lock{DB: uint8(r.below(math.MaxUint8)), Name: r.bytes()})
	}
	p.AllKeys, p.Shared = r.bool(), r.bool()
	return p, r.end()
}
