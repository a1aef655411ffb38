package changelog

import (
	"slices"
	"sync"
	"time"
)

// Hold keeps the commit position from advancing, and with it all output that depends on later records. The holds on a
// log are independent of each other.
type Hold struct{ reader *Reader }

// Hold starts a Hold at the end of the log. It also ends the current batch of records, so that a frame on disk ends
// exactly at that position. atPosition, if not nil, is called while the log still ends there. It must be quick and must
// not use the log.
func (l *Log) Hold(atPosition func(position uint64)) *Hold {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := &Hold{l.addReaderLocked(func(*Reader, []byte, uint64) {})}
	l.setHolds(append(l.holds, h))
	if atPosition != nil {
		atPosition(h.Position())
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

// A protocol that takes a consistent cut through the logs of all nodes lets each hold its output for MinHold at first.
// The limit doubles, up to MaxHold, whenever it proves too short.
const (
	MinHold = 50 * time.Millisecond
	MaxHold = 400 * time.Millisecond
)

// RoundHold is a node's Hold in the rounds of such a protocol. It ends by itself, because the round's leader may die.
// The zero value holds nothing. It is safe for concurrent use.
type RoundHold struct {
	mu    sync.Mutex
	round uint64
	hold  *Hold // nil if no output is held back
}

// Begin ends any earlier hold and starts one for a round, which lasts for limit or MaxHold, whichever is shorter. It
// returns the hold's position. atPosition is as in Log.Hold.
func (h *RoundHold) Begin(l *Log, round uint64, limit time.Duration, atPosition func(position uint64)) uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.hold != nil {
		h.hold.Release()
	}
	h.round, h.hold = round, l.Hold(atPosition)
	time.AfterFunc(min(limit, MaxHold), func() { h.End(round) })
	return h.hold.Position()
}

// End releases the output that is held back for a round. It returns false if that hold has already ended.
func (h *RoundHold) End(round uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.hold == nil || h.round != round {
		return false
	}
	h.hold.Release()
	h.hold = nil
	return true
}
