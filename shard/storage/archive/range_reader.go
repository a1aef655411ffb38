package archive

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/txn"
)

// Emit receives plain operations for a keyspace.Import: those on keys, their values, the databases and the key
// patterns. The range with slot 0 also has those on the definitions, which apply to all shards. ops is valid only
// during the call.
type Emit func(ops []byte) error

// RangeReader turns the history of a range into plain operations. It is not safe for concurrent use.
//
// The history is what the range's shard has logged, and before a split what its parent has logged. The reader therefore
// drops the operations on keys outside the range. It also keeps the shard's transaction tables, because the changes of
// a prepared transaction are logged when it prepares but take effect when it is applied.
type RangeReader struct {
	first, slots int
	memoryLimit  int64
	patterns     *topology.KeyPatterns
	tables       txn.Tables
	definitions  bool // The operations on the definitions are emitted.
	inRange      bool // The key of the last operation on a key is in the range.
}

// NewRangeReader returns a reader for the slots [first, first+slots), which must first be given a base backup.
// memoryLimit is in bytes, and applies separately to one operation and to the transaction tables.
func NewRangeReader(first, slots int, memoryLimit int64) *RangeReader {
	return &RangeReader{first: first, slots: slots, memoryLimit: memoryLimit, definitions: first == 0}
}

// ErrMemoryLimit means that reading an archive would need more memory than its reader allows.
var ErrMemoryLimit = keyspace.ErrMemoryLimit

// readBytes is the amount that Read parses at a time, unless an operation is longer.
const readBytes = 256 << 10

// Read reads src, which must consist of whole operations, to its end. buffer is scratch space, which Read returns for
// the next call. It may be nil.
func (r *RangeReader) Read(src io.Reader, buffer []byte, emit Emit) ([]byte, error) {
	buffer = slices.Grow(buffer[:0], readBytes)
	for {
		n, err := fill(src, buffer[len(buffer):cap(buffer)])
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		atEnd := err != nil
		rest, err := r.filter(buffer[:len(buffer)+n], topLevel, emit)
		switch {
		case err != nil:
			return nil, err
		case atEnd && len(rest) > 0:
			return nil, errMalformed
		case max(2*int64(len(rest)), r.tables.MemBytes()) > r.memoryLimit:
			return nil, ErrMemoryLimit
		case atEnd:
			return buffer, nil
		}
		// A long operation is parsed again only once twice as much of it has arrived, which keeps the time linear.
		buffer = slices.Grow(append(buffer[:0], rest...), len(rest))
	}
}

// applyTxns applies operations on the transaction tables.
func (r *RangeReader) applyTxns(ops []byte, applyChanges func([]byte) error) error {
	err := r.tables.ApplyArchived(ops, r.memoryLimit, applyChanges)
	if errors.Is(err, txn.ErrTooLarge) {
		return ErrMemoryLimit
	}
	return err
}

// fill is like io.ReadFull, but returns io.EOF whenever src has ended. io.ErrUnexpectedEOF then always comes from src.
func fill(src io.Reader, b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var more int
		more, err = src.Read(b[n:])
		n += more
	}
	return n, err
}

// nesting says where operations come from. Each level may contain only the later ones.
type nesting int

const (
	topLevel nesting = iota
	inPrepared
	inStaged
)

// filter emits the plain form of the whole operations at the start of ops, and returns the rest.
func (r *RangeReader) filter(ops []byte, level nesting, emit Emit) (rest []byte, _ error) {
	var op keyspace.Op
	run := 0 // ops[:run] is plain, and has not been emitted yet
	for {
		n := op.Parse(ops[run:])
		if n > 0 && r.keeps(&op) {
			run += n
			continue
		}
		if run > 0 {
			if err := emit(ops[:run]); err != nil {
				return nil, err
			}
		}
		if n == 0 {
			return ops[run:], nil
		}
		if err := r.expand(&op, ops[run:run+n], level, emit); err != nil {
			return nil, err
		}
		ops, run = ops[run+n:], 0
	}
}

// keeps reports whether an operation can be emitted as it is. It must be called once for each operation, in order.
func (r *RangeReader) keeps(op *keyspace.Op) bool {
	switch op.Scope {
	case keyspace.OnKey:
		r.inRange = r.covers(op.Key)
		return r.inRange && (!op.Renamed || r.covers(op.NewKey))
	case keyspace.OnOpenValue:
		return r.inRange
	case keyspace.OnDefinitions:
		return r.definitions
	}
	return op.Scope == keyspace.OnDatabases
}

func (r *RangeReader) covers(key []byte) bool {
	return uint(int(slot.Under(r.patterns, key))-r.first) < uint(r.slots)
}

// expand handles an operation that keeps has not accepted.
func (r *RangeReader) expand(op *keyspace.Op, encoded []byte, level nesting, emit Emit) (err error) {
	switch {
	case op.Renamed && (r.inRange || r.covers(op.NewKey)):
		return fmt.Errorf("it renames %q to another slot", op.Key)
	case op.Scope == keyspace.OnKey, op.Scope == keyspace.OnOpenValue, op.Scope == keyspace.OnStandbyPosition,
		op.Scope == keyspace.OnDefinitions:
		return nil
	case op.Scope == keyspace.OnKeyPatterns && level == topLevel:
		r.patterns, err = topology.DecodeKeyPatterns(string(op.Payload))
		if err != nil {
			return err
		}
		return emit(encoded)
	case op.Scope == keyspace.OnTxns && level == topLevel:
		return r.applyTxns(op.Payload, func(changes []byte) error { return r.filterAll(changes, inPrepared, emit) })
	case op.Scope == keyspace.OnStaged && level < inStaged && len(r.tables.Staged(op.Attempt)) > 0:
		chunks := r.tables.Staged(op.Attempt)
		r.tables.Unstage(op.Attempt) // A transaction refers to them once, and forged references must not multiply them.
		for _, chunk := range chunks {
			if err := r.filterAll(chunk, inStaged, emit); err != nil {
				return err
			}
		}
		return nil
	}
	return errMalformed
}

// filterAll is like filter for a sequence of whole operations.
func (r *RangeReader) filterAll(ops []byte, level nesting, emit Emit) error {
	rest, err := r.filter(ops, level, emit)
	if err == nil && len(rest) > 0 {
		return errMalformed
	}
	return err
}

// Settle emits the changes of the transactions that are prepared on the range and have committed. It emits them only
// once, even if the reader continues. all must hold the readers of all ranges, each at the same manifest as r.
//
// The result has every transaction whole, because votes, commits and acknowledgements all pass the output gate, which
// is held while a manifest's positions are taken. A decision before that instant therefore follows every prepare, and
// is not forgotten until every participant has applied the transaction.
func (r *RangeReader) Settle(all []*RangeReader, emit Emit) error {
	return r.tables.TakeCommitted(decidedIn(all), func(changes []byte) error {
		return r.filterAll(changes, inPrepared, emit)
	})
}

// decidedIn returns a function that reports whether any reader has a transaction's decision. Readers may be nil.
func decidedIn(all []*RangeReader) func(txn.ID) bool {
	return func(id txn.ID) bool {
		return slices.ContainsFunc(all, func(r *RangeReader) bool { return r != nil && r.tables.HasDecision(id) })
	}
}
