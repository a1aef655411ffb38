package restore

import "github.com/troupedb/troupe/shard/storage/archive"

// usableUndo returns the Undo of an event in m, or nil if it is invalid or its point is no longer retained.
func (h *History) usableUndo(m *archive.Manifest, e *archive.Event) *archive.Undo {
	if e.Undo == nil || !e.Undo.Valid() || e.RestoreTo.IsZero() {
		return nil
	}
	if m.Owner.Origin != h.Latest.Owner.Origin { // The node belongs to a cluster that has been replaced.
		e.Undo.Node = archive.Endpoint{}
	}
	return e.Undo
}

// UndoCaption returns the text that introduces the command for an undo.
func UndoCaption(u *archive.Undo) string {
	if u.Stale {
		return "No restore point could be taken for it, so this undo lacks the writes after its --at:"
	}
	return "To undo it:"
}

// SaveCaption introduces the command for an event that has a restore point, but no undo.
const SaveCaption = "To save the data from before it:"
