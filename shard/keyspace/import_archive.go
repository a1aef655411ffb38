package keyspace

import (
	"errors"
	"fmt"

	"github.com/troupedb/troupe/shard/data"
)

// archivedInput is the state of an Import whose operations come from a backup archive. A writer of the store
// can forge them, including their checksums.
type archivedInput struct {
	// copyBudget is the number of bytes of existing values that the journal and the observers may still copy. Without
	// a limit, many short operations on one large value could exhaust the memory.
	copyBudget int64
	// saved holds the small collections that the journal can already restore. An archive may patch one thousands of
	// times in a row.
	saved map[touchedKey]struct{}
	// memoryLimit applies to the arena's footprint, after each operation.
	memoryLimit int64
	exceeded    bool // An operation was refused, because decoding it would have exceeded memoryLimit.
	// padding is the number of zeros that byte values have received under a journal, which retains those that later
	// operations remove.
	padding int64
	// suspect is set once the operations have left a value inconsistent. Later ones may have completed it.
	suspect bool
}

// ErrMemoryLimit means that operations from an archive would need more memory than their reader allows.
var ErrMemoryLimit = errors.New("not enough memory")

// ConsistentObject is an OrderedObject whose parts depend on each other, although they can be set in any order.
type ConsistentObject interface {
	// Consistent reports in constant time whether the parts form a value that commands can use.
	Consistent() bool
}

// DecodingObject is a NamedObject whose Put can temporarily need far more memory than its arguments have.
type DecodingObject interface {
	// DecodingBytes returns that amount, without allocating it.
	DecodingBytes(name, val []byte) int64
}

// extraCopyBytes is what archivedInput.copyBudget allows for values that the operations themselves create.
const extraCopyBytes = 64 << 20

// NewArchiveImport is like NewImport for operations from a backup archive. It also validates the result of each patch,
// and Apply fails with ErrMemoryLimit once the footprint of the keyspace exceeds memoryLimit bytes. It must end with
// FinishArchived. If the keyspace has a journal, it must keep the same one until then.
func NewArchiveImport(ks *Keyspace, makers *Makers, memoryLimit int64) *Import {
	imp := NewImport(ks, makers)
	imp.archived = &archivedInput{
		copyBudget: ks.Arena.Footprint() + extraCopyBytes, saved: map[touchedKey]struct{}{}, memoryLimit: memoryLimit,
	}
	return imp
}

// FinishArchived is like Finish. It returns an error if a value is inconsistent, in which case the keyspace must be
// rolled back or discarded.
func (imp *Import) FinishArchived() (err error) {
	imp.Finish()
	if !imp.archived.suspect {
		return nil
	}
	ks := imp.ks
	for n := range ks.dbs {
		for i := range ks.dbs[n].tables {
			ks.dbs[n].tables[i].Walk(ks.Arena, func(r data.Ref) {
				if o, ok := ks.Object(r).(ConsistentObject); ok && !o.Consistent() || imp.hasInvalidBytes(r) {
					err = fmt.Errorf("%w: the parts of %.100q do not fit together", errMalformed, ks.Arena.Key(r))
				}
			})
		}
	}
	return err
}

// exceedsMemoryLimit reports whether archived operations have reached their limit.
func (imp *Import) exceedsMemoryLimit() bool {
	a := imp.archived
	return a != nil && (a.exceeded || imp.ks.Arena.Footprint() > a.memoryLimit)
}

// putElement is like the function putElement, but refuses an archived element that would need too much memory. It
// checks each element, because one operation can have many.
func (imp *Import) putElement(t NamedObject, name, val []byte, expiry uint64) bool {
	if a := imp.archived; a != nil {
		needed := imp.ks.Arena.Footprint()
		if link := t.link(); link.ref == 0 { // The value is not stored yet, so it has not been charged.
			needed += link.heapBytes
		}
		if o, ok := t.(DecodingObject); ok {
			needed += o.DecodingBytes(name, val)
		}
		if needed > a.memoryLimit {
			a.exceeded = true
			return false
		}
	}
	return putElement(t, name, val, expiry)
}

// noteParts must be called when a run of operations on the parts of t has ended.
func (imp *Import) noteParts(t NamedObject) {
	if a := imp.archived; a != nil {
		if o, ok := t.(ConsistentObject); ok && !o.Consistent() {
			a.suspect = true
		}
	}
}

// noteBytes is like noteParts for the byte value in record r.
func (imp *Import) noteBytes(r data.Ref) {
	if a := imp.archived; a != nil && !a.suspect {
		a.suspect = imp.hasInvalidBytes(r)
	}
}

func (imp *Import) hasInvalidBytes(r data.Ref) bool {
	return imp.ks.IsByteValue(r) && !imp.makers[imp.ks.Kind(r)].Bytes(imp.ks.Arena.Val(r))
}

// mayPad accounts for n more zeros in a value, and reports whether they are within the memory limit.
func (imp *Import) mayPad(n int) bool {
	a := imp.archived
	if a == nil || n <= 0 {
		return true
	}
	if imp.ks.journal != nil {
		a.padding += int64(n)
	}
	a.exceeded = max(a.padding, imp.ks.Arena.Footprint()+int64(n)) > a.memoryLimit
	return !a.exceeded
}

// mayCopy accounts for a copy of the value in record r, and reports whether it is within the budget.
func (imp *Import) mayCopy(r data.Ref) bool {
	if imp.archived == nil {
		return true
	}
	imp.archived.copyBudget -= int64(len(imp.ks.Arena.Val(r)))
	return imp.archived.copyBudget >= 0
}

// editArchived calls EditPacked for the key, whose record is r, provided that patched is a valid result of a patch
// with the given length. A genuine patch copies no part of the old value twice.
func (imp *Import) editArchived(k *Key, r data.Ref, patched []byte, patchBytes int) bool {
	ks := imp.ks
	valid := imp.makers[ks.Kind(r)].Packed
	if len(patched) > len(ks.Arena.Val(r))+patchBytes || valid == nil || !valid(patched) {
		return false
	}
	if journal := ks.journal; journal != nil {
		id := touchedKey{k.DB, string(k.Name)}
		if _, saved := imp.archived.saved[id]; saved {
			ks.journal = nil
			defer func() { ks.journal = journal }()
		} else if !imp.mayCopy(r) {
			return false
		}
		imp.archived.saved[id] = struct{}{}
	}
	ks.EditPacked(k, r)
	return true
}
