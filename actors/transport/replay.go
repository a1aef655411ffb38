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
func (s *replayFilter) admit(from senderID, sequence uint64) error {
	seqs := s.current[from]
	if seqs == nil {
		if seqs = s.previous[from]; seqs == nil {
			seqs = &sequenceWindow{}
		}
		if s.current == nil || len(s.current) >= maxSenders/2 {
			s.current, s.previous = map[senderID]*sequenceWindow{}, s.current
		}
		s.current[from] = seqs
	}
	return seqs.record(sequence)
}

// record marks sequence as seen. It returns errReplay if the number was already seen or is too old to check.
func (s *sequenceWindow) record(sequence uint64) error {
	word, bit := &s.seen[sequence%replayWindow/64], uint64(1)<<(sequence%64)
	switch {
	case sequence > s.newest:
		if sequence-s.newest >= replayWindow {
			s.seen = [replayWindow / 64]uint64{}
		} else {
			for i := s.newest + 1; i < sequence; i++ {
				s.seen[i%replayWindow/64] &^= 1 << (i % 64)
			}
		}
		s.newest = sequence
	case s.newest-sequence >= replayWindow || *word&bit != 0:
		return errReplay
	}
	*word |= bit
	return nil
}
