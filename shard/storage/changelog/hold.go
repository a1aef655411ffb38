package changelog

// Hold keeps the commit position from advancing, and with it all output that depends on later records. A log has at
// most one Hold at a time.
type Hold struct{ reader *Reader }

// Hold starts a Hold at the end of the log. It also flushes the pending records to the other readers, so that a frame
// on disk ends exactly at that position.
func (l *Log) Hold() *Hold {
	l.heldFrom.Store(l.Last() + 1) // This comes first, so that HoldsRecords cannot miss a record after the position.
	return &Hold{l.AddReader(func(*Reader, []byte, uint64) {})}
}

// Position returns the position after which records are held.
func (h *Hold) Position() uint64 { return h.reader.From() }

// Release ends the hold.
func (h *Hold) Release() {
	h.reader.log.heldFrom.Store(0)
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
