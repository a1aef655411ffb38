package changelog

import "slices"

// Hold keeps the commit position from advancing, and with it all output that depends on later records. The holds on a
// log are independent of each other.
type Hold struct{ reader *Reader }

// Hold starts a Hold at the end of the log. It also ends the current batch of records, so that a frame on disk ends
// exactly at that position. atPosition, if not nil, is called while the log still ends there. It must be quick and must
// not use the log.
func (l *Log) Hold(atPosition func()) *Hold {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := &Hold{l.addReaderLocked(func(*Reader, []byte, uint64) {})}
	l.setHolds(append(l.holds, h))
	if atPosition != nil {
		atPosition()
	}
	return h
}

// setHolds replaces the list of holds, which is ordered by position. The caller must hold l.mu.
func (l *Log) setHolds(holds []*Hold) {
	l.holds = holds
	if len(holds) == 0 {
		l.heldFrom.Store(0)
	} else {
		l.heldFrom.Store(holds[0].Position() + 1)
	}
}

// Position returns the position after which records are held.
func (h *Hold) Position() uint64 { return h.reader.From() }

// Release ends the hold.
func (h *Hold) Release() {
	l := h.reader.log
	l.mu.Lock()
	l.setHolds(slices.DeleteFunc(l.holds, func(other *Hold) bool { return other == h }))
	l.mu.Unlock()
	h.reader.Close()
}

// HoldsRecords reports whether a record may have been appended after the position of a current Hold. l may be nil.
func (l *Log) HoldsRecords() bool {
	if l == nil {
		return false
	}
	heldFrom := l.heldFrom.Load()
	return heldFrom != 0 && l.Last() >= heldFrom
}
