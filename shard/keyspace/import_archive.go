package keyspace

import "github.com/troupedb/troupe/shard/data"

// archivedInput is the state of an Import whose operations come from a backup archive. A writer of the store
// can forge them, including their checksums.
type archivedInput struct {
	// copyBudget is the number of bytes of existing values that the journal and the observers may still copy. Without
	// a limit, many short operations on one large value could exhaust the memory.
	copyBudget int64
	// saved holds the small collections that the journal can already restore. An archive may patch one thousands of
	// times in a row.
	saved map[touchedKey]struct{}
}

// extraCopyBytes is what archivedInput.copyBudget allows for values that the operations themselves create.
const extraCopyBytes = 64 << 20

// NewArchiveImport is like NewImport for operations from a backup archive. It also validates the result of each patch.
// If the keyspace has a journal, it must keep the same one until Finish.
func NewArchiveImport(ks *Keyspace, makers *Makers) *Import {
	imp := NewImport(ks, makers)
	imp.archived = &archivedInput{ks.Arena.Footprint() + extraCopyBytes, map[touchedKey]struct{}{}}
	return imp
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
