package transport

import "errors"

var errReplay = errors.New("a copy of an earlier message, or too late")

// window is how far a message may be behind the newest of its sender, in
// sequences: connections to two of a node's addresses may overtake each other.
const replayWindow = 1024

// senders tells messages from copies of them. It is the control actor's own. Who
// speaks is in young; when that is half of what may be known, it becomes old, and
// who was old and silent since is forgotten.
type replayFilter struct{ current, previous map[senderID]*sequenceWindow }

// process is one start of a node. Its messages have sequences of their own; whether
// it is the newest is for handlers to know.
type senderID struct {
	id          string
	incarnation uint64
}

type sequenceWindow struct {
	newest uint64
	seen   [replayWindow / 64]uint64 // a bit for each sequence down from newest, by its value
}

// admit tells whether the message is new.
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

// mark notes the sequence, unless it is noted already or too old to tell.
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
