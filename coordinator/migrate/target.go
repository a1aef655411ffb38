package migrate

import (
	"errors"

	"github.com/troupedb/troupe/actors/topology"
)

// Target is the end of a move at the node that the shard moves to. It needs no clock, as the source repeats lost
// chunks.
type Target struct {
	shard   int
	initial topology.Assignment
	actions []Action

	next      uint64   // number of the chunk that is needed next, or is being imported
	queue     [][]byte // from next on
	bytes     int      // of queue
	importing bool     // the first of the queue is being imported
	complete  bool
	failure   string // why it cannot go on
	done      bool
	err       error
}

// ErrWithoutData: the move was committed before the target had all data. That cannot happen as long as only the
// source proposes commits.
var ErrIncomplete = errors.New("migrate: a move is committed before its data is complete")

// NewTarget returns the target of the move that the shard's assignment names.
func NewTarget(shard int, assignment topology.Assignment) *Target {
	return &Target{shard: shard, initial: assignment}
}

// Begin starts the move.
func (t *Target) Begin() []Action {
	t.emit(BeginImport{t.initial.MoveID})
	t.sendFrame(FrameReady, nil)
	return t.takeActions()
}

// Over tells whether the move has ended, and there will be no more actions.
func (t *Target) Done() bool { return t.done }

// Err is ErrWithoutData or nil.
func (t *Target) Err() error { return t.err }

// Move returns the move's identity.
func (t *Target) Move() uint64 { return t.initial.MoveID }

// Frame takes a frame from the source, and keeps its body.
func (t *Target) Frame(f *Frame) []Action {
	if f.Move != t.initial.MoveID || f.Kind != FrameChunk || t.done {
		return nil
	}
	switch wanted := t.next + uint64(len(t.queue)); {
	case t.failure != "":
		t.sendFrame(FrameRefuse, []byte(t.failure))
	case f.Seq < t.next:
		t.sendFrame(FrameAck, nil) // the acknowledgement was lost
	case f.Seq != wanted || len(t.queue) >= Window || t.bytes >= WindowBytes:
		// A chunk before it is missing, and the source will repeat both; or it is here already.
	default:
		t.queue = append(t.queue, f.Body)
		t.bytes += len(f.Body)
		t.importNext()
	}
	return t.takeActions()
}

func (t *Target) importNext() {
	if !t.importing && len(t.queue) > 0 {
		t.importing = true
		t.emit(ImportChunk{t.queue[0]})
	}
}

// Imported takes the results of engine.ImportChunk and engine.ImportComplete.
func (t *Target) Imported(complete bool, err error) []Action {
	if t.done {
		return nil
	}
	t.importing = false
	t.bytes -= len(t.queue[0])
	t.queue[0] = nil
	t.queue = t.queue[1:]
	if err != nil {
		t.queue, t.bytes = nil, 0
		t.failure = err.Error()
		t.failure = t.failure[:min(len(t.failure), MaxReason)]
		t.sendFrame(FrameRefuse, []byte(t.failure))
		return t.takeActions()
	}
	t.next++
	t.complete = complete
	t.sendFrame(FrameAck, nil)
	t.importNext()
	return t.takeActions()
}

// Linked is to be called when the link to the source is back.
func (t *Target) Reconnected() []Action {
	if !t.done && t.failure == "" {
		t.sendFrame(FrameReady, nil)
	}
	return t.takeActions()
}

// Assigned takes the shard's newest assignment.
func (t *Target) Assigned(p topology.Assignment) []Action {
	if t.done {
		return nil
	}
	switch OutcomeOf(t.initial, p) {
	case Undecided:
		return nil
	case Committed:
		if t.complete {
			t.emit(Open{p.Epoch})
			break
		}
		t.err = ErrIncomplete
		t.emit(Discard{})
	case Aborted, SwitchedOver, Superseded:
		t.emit(Discard{})
	}
	t.done, t.queue, t.bytes = true, nil, 0
	return t.takeActions()
}

func (t *Target) sendFrame(kind FrameKind, body []byte) {
	t.emit(Send{Frame{Kind: kind, Shard: uint16(t.shard), Move: t.initial.MoveID, Seq: t.next, Body: body}})
}

func (t *Target) emit(a Action) { t.actions = append(t.actions, a) }

func (t *Target) takeActions() []Action {
	out := t.actions
	t.actions = nil
	return out
}
