package transport

import "errors"

var errReplay = errors.New("duplicate or late message")

// replayWindow is how far a message's sequence number may lag behind the newest from the same sender. Messages can be
// reordered if the sender reaches this node at two different addresses.
const replayWindow = 1024

// replayFilter detects duplicate messages. Only the control actor accesses it. It tracks senders in two generations.
// When current reaches half of maxSenders, it replaces previous, so senders that were idle for a whole generation are
// forgotten.
type replayFilter struct{ current, previous map[senderID]*sequenceWindow }

// senderID identifies one incarnation of a node. Each incarnation has its own sequence numbers. The handlers, not the
// filter, must check that the incarnation is the node's latest.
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
