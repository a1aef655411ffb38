package migrate

import (
	"errors"

	"github.com/troupedb/troupe/actors/topology"
)

// Target is the side of a move that runs on the node receiving the shard. It needs no clock, because the source resends
// lost chunks.
type Target struct {
	shard   int
	initial topology.Assignment
	actions []Action

	next      uint64   // sequence number of the chunk that is needed next or is being imported
	queue     [][]byte // received chunks, starting at next
	bytes     int      // total size of queue
	importing bool     // queue[0] is being imported
	complete  bool
	failure   string // why the import cannot continue
	done      bool
	err       error
}

// ErrIncomplete means that the move was committed before the target had all of the data. It indicates a bug, because
// only the source proposes the commit, and only after the last chunk is acknowledged.
var ErrIncomplete = errors.New("migrate: move committed before all data was received")

// NewTarget returns the Target for the move that assignment names.
func NewTarget(shard int, assignment topology.Assignment) *Target {
	return &Target{shard: shard, initial: assignment}
}

// Begin starts the move.
func (t *Target) Begin() []Action {
	t.emit(BeginImport{t.initial.MoveID})
	t.sendFrame(FrameReady, nil)
	return t.takeActions()
}

// Done reports whether the move has ended, after which there are no more actions.
func (t *Target) Done() bool { return t.done }

// Err returns ErrIncomplete if the move was committed too early, and nil otherwise.
func (t *Target) Err() error { return t.err }

// Move returns the move's ID.
func (t *Target) Move() uint64 { return t.initial.MoveID }

// Frame handles a frame from the source. It retains the frame's Body.
func (t *Target) Frame(f *Frame) []Action {
	if f.Move != t.initial.MoveID || f.Kind != FrameChunk || t.done {
		return nil
	}
	switch wanted := t.next + uint64(len(t.queue)); {
	case t.failure != "":
		t.sendFrame(FrameRefuse, []byte(t.failure))
	case f.Seq < t.next:
		t.sendFrame(FrameAck, nil) // The earlier acknowledgement was lost.
	case f.Seq != wanted || len(t.queue) >= Window || t.bytes >= WindowBytes:
		// Drop a chunk that is out of order, already queued or beyond the window. The source resends it if necessary.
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

// Imported receives the result of an ImportChunk action, and whether the import is now complete.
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

// Reconnected must be called when the link to the source is restored.
func (t *Target) Reconnected() []Action {
	if !t.done && t.failure == "" {
		t.sendFrame(FrameReady, nil)
	}
	return t.takeActions()
}

// Assigned receives the shard's latest assignment.
func (t *Target) Assigned(assignment topology.Assignment) []Action {
	if t.done {
		return nil
	}
	switch OutcomeOf(t.initial, assignment) {
	case Undecided:
		return nil
	case Committed:
		if t.complete {
			t.emit(Open{assignment.Epoch})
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
