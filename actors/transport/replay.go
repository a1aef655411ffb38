package transport

import "errors"

var errReplay = errors.New("duplicate or late message")

// replayWindow is how many sequence numbers a message may lag behind the newest one from its sender. Reordering can
// occur between connections to two different addresses of a node.
const replayWindow = 1024

// replayFilter detects duplicate messages. Only the control actor accesses it. Active senders are tracked in current.
// When that map reaches half of maxSenders it replaces previous, which forgets the senders that have been idle for a
// whole generation.
type replayFilter struct{ current, previous map[senderID]*sequenceWindow }

// senderID identifies one incarnation of a node. Each incarnation has its own sequence numbers, and it is up to the
// handlers to check that it is the latest.
type senderID struct {
	id          string
	incarnation uint64
}

type sequenceWindow struct {
	newest uint64
	seen   [replayWindow / 64]uint64 // bitmap of recent sequence numbers, indexed modulo replayWindow
}

// admit returns errReplay unless the message is new.
func (f *replayFilter) admit(from senderID, sequence uint64) error {
	window := f.current[from]
	if window == nil {
		if window = f.previous[from]; window == nil {
			window = &sequenceWindow{}
		}
		if f.current == nil || len(f.current) >= maxSenders/2 {
			f.current, f.previous = map[senderID]*sequenceWindow{}, f.current
		}
		f.current[from] = window
	}
	return window.record(sequence)
}

// record marks sequence as seen. It returns errReplay if the number was already seen or is too old to check.
func (w *sequenceWindow) record(sequence uint64) error {
	word, bit := &w.seen[sequence%replayWindow/64], uint64(1)<<(sequence%64)
	switch {
	case sequence > w.newest:
		if sequence-w.newest >= replayWindow {
			w.seen = [replayWindow / 64]uint64{}
		} else {
			for i := w.newest + 1; i < sequence; i++ {
				w.seen[i%replayWindow/64] &^= 1 << (i % 64)
			}
		}
		w.newest = sequence
	case w.newest-sequence >= replayWindow || *word&bit != 0:
		return errReplay
	}
	*word |= bit
	return nil
}
