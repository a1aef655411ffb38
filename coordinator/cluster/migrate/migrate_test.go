package migrate

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// The test shard's assignment during the move, after a commit, and after an abort.
var (
	moving    = topology.Assignment{Primary: 1, Epoch: 5, MoveTarget: 2, MoveID: 7, LostAt: 3}
	committed = topology.Assignment{Primary: 2, Epoch: 6, SinceEpoch: 6, SourceMoveID: 7, LostAt: 3}
	aborted   = topology.Assignment{Primary: 1, Epoch: 5, LostAt: 3}
)

func TestOutcomeOf(t *testing.T) {
	for _, c := range []struct {
		name    string
		current topology.Assignment
		want    Outcome
	}{
		{"unchanged", moving, Undecided},
		{"committed", committed, Committed},
		{"committed, and moving again",
			topology.Assignment{Primary: 2, Epoch: 6, MoveTarget: 1, MoveID: 9, SourceMoveID: 7}, Committed},
		{"aborted", aborted, Aborted},
		{"aborted, and another move started",
			topology.Assignment{Primary: 1, Epoch: 5, MoveTarget: 3, MoveID: 9, LostAt: 3}, Aborted},
		{"source restarted", topology.Assignment{Primary: 1, Epoch: 6, LostAt: 99}, Superseded},
		{"source removed, target gets the shard empty", topology.Assignment{Primary: 2, Epoch: 6, LostAt: 99},
			Superseded},
		{"source removed without loss of keys", topology.Assignment{Primary: 2, Epoch: 6, SinceEpoch: 6, LostAt: 3},
			Superseded},
		{"failover to the target", topology.Assignment{Primary: 2, Epoch: 6,
			Origin: topology.Origin{Kind: topology.OriginFailedOver, From: 4}}, Superseded},
		{"switchover to the target", topology.Assignment{Primary: 2, Epoch: 6, SinceEpoch: 6, SourceMoveID: 8,
			Origin: topology.Origin{Kind: topology.OriginSwitchedOver, From: 4}}, SwitchedOver},
		{"source removed, a third member gets the shard", topology.Assignment{Primary: 3, Epoch: 6, LostAt: 3},
			Superseded},
		{"several epochs later", topology.Assignment{Primary: 2, Epoch: 9, LostAt: 3}, Superseded},
	} {
		if got := OutcomeOf(moving, c.current); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

// describe formats actions for comparison.
func describe(actions []Action) string {
	var parts []string
	for _, a := range actions {
		switch a := a.(type) {
		case Send:
			kind := map[FrameKind]string{FrameChunk: "chunk", FrameAck: "ack", FrameReady: "ready",
				FrameRefuse: "refuse"}[a.Frame.Kind]
			parts = append(parts, fmt.Sprint(kind, " ", a.Frame.Seq))
		case ProposeAbort:
			parts = append(parts, "abort: "+a.Reason)
		default:
			parts = append(parts, strings.TrimPrefix(fmt.Sprintf("%T", a), "migrate."))
		}
	}
	return strings.Join(parts, ", ")
}

func expect(t *testing.T, what string, actions []Action, want string) {
	t.Helper()
	if got := describe(actions); got != want {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func frame(kind FrameKind, seq uint64) *Frame {
	return &Frame{Kind: kind, Move: 7, Seq: seq, Body: []byte("x")}
}

func remaining(n int) engine.Progress { return engine.Progress{Remaining: n} }

const manyKeys = 100_000 // number of remaining keys for a move that is far from done

func TestSourceCompletesMove(t *testing.T) {
	s := NewSource(0, moving, 0)
	expect(t, "begin", s.Begin(0), "BeginExport, ExportChunk")
	expect(t, "the target is ready", s.Frame(frame(FrameReady, 0), 0), "")
	expect(t, "a chunk", s.Chunk([]byte("0"), false, nil, remaining(manyKeys), 1), "chunk 0, ExportChunk")
	expect(t, "no chunk available", s.Chunk(nil, false, nil, remaining(manyKeys), 2), "")
	expect(t, "too early", s.Tick(3, 0), "")
	expect(t, "poll again", s.Tick(2+PollInterval, 0), "ExportChunk")
	expect(t, "all keys exported", s.Chunk([]byte("1"), false, nil, remaining(0), 10), "chunk 1, Seal, ExportChunk")
	expect(t, "acknowledged", s.Frame(frame(FrameAck, 1), 11), "")
	expect(t, "last chunk", s.Chunk([]byte("2"), true, nil, remaining(0), 12), "chunk 2")
	expect(t, "late ack", s.Frame(frame(FrameAck, 1), 13), "")
	expect(t, "ack of an unsent chunk", s.Frame(frame(FrameAck, 9), 13), "")
	expect(t, "ack for another move", s.Frame(&Frame{Kind: FrameAck, Move: 8, Seq: 3}, 13), "")
	expect(t, "all chunks acknowledged", s.Frame(frame(FrameAck, 3), 14), "ProposeCommit")
	expect(t, "undecided", s.Assigned(moving, 15), "")
	expect(t, "proposal is repeated", s.Tick(14+ProposeInterval, 0), "ProposeCommit")
	expect(t, "committed", s.Assigned(committed, 300), "Drop")
	if !s.Done() {
		t.Error("the move is not done")
	}
	expect(t, "after the commit", s.Assigned(aborted, 301), "")
}

func TestSourceResends(t *testing.T) {
	s := NewSource(0, moving, 0)
	s.Begin(0)
	s.Chunk([]byte("0"), false, nil, remaining(manyKeys), 0)
	s.Chunk([]byte("1"), false, nil, remaining(manyKeys), 100)
	expect(t, "too early", s.Tick(ResendAfter-1, 0), "")
	expect(t, "resend timeout", s.Tick(ResendAfter, 0), "chunk 0, chunk 1")
	expect(t, "not repeated", s.Tick(ResendAfter+1, 0), "")
	expect(t, "target is ready", s.Frame(frame(FrameReady, 1), 400), "chunk 1")
	expect(t, "reconnected", s.Reconnected(401), "chunk 1")
}

func TestSourceWindow(t *testing.T) {
	s := NewSource(0, moving, 0)
	actions := s.Begin(0)
	n := 0
	for strings.HasSuffix(describe(actions), "ExportChunk") {
		actions = s.Chunk(make([]byte, 100), false, nil, remaining(manyKeys), 1)
		n++
	}
	if n != Window {
		t.Errorf("%d chunks in flight, want %d", n, Window)
	}
	expect(t, "ack opens the window", s.Frame(frame(FrameAck, 1), 2), "ExportChunk")
	s = NewSource(0, moving, 0)
	s.Begin(0)
	expect(t, "one chunk fills the window", s.Chunk(make([]byte, WindowBytes), false, nil, remaining(manyKeys), 1),
		"chunk 0")
}

func TestSourceAborts(t *testing.T) {
	begin := func() *Source {
		s := NewSource(0, moving, 0)
		s.Begin(0)
		s.Frame(frame(FrameReady, 0), 0)
		s.Chunk([]byte("0"), false, nil, remaining(manyKeys), 1)
		return s
	}
	s := begin()
	expect(t, "export error", s.Chunk(nil, false, errors.New("failed"), remaining(manyKeys), 2), "abort: failed")
	expect(t, "proposal is repeated", s.Tick(2+ProposeInterval, 0), "abort: failed")
	expect(t, "ack after abort", s.Frame(frame(FrameAck, 1), 3), "")
	expect(t, "aborted", s.Assigned(aborted, 4), "AbortExport")

	s = begin()
	expect(t, "no ack", s.Tick(StallTimeout+1, 0), "abort: the target is not responding")

	s = begin()
	expect(t, "refused", s.Frame(frame(FrameRefuse, 0), 2), `abort: the target refused: "x"`)

	s = begin()
	s.Chunk(nil, false, nil, remaining(0), 10)
	s.Chunk([]byte("1"), true, nil, remaining(0), 20)
	s.Frame(frame(FrameAck, 2), 30)
	s.Tick(SealTimeout, 0)
	expect(t, "sealed for too long", s.Tick(10+SealTimeout, 0), "abort: the cutover timed out")
	expect(t, "stays sealed", s.Tick(10+SealTimeout+ProposeInterval, 0), "abort: the cutover timed out")
	expect(t, "commit wins the race", s.Assigned(committed, 9999), "Drop")

	for _, done := range []bool{false, true} {
		s = begin()
		expect(t, "suspected while the shard serves", s.Suspected(9), "")
		s.Chunk(nil, false, nil, remaining(0), 10)
		if done {
			s.Chunk([]byte("1"), true, nil, remaining(0), 20)
			expect(t, "all chunks acknowledged", s.Frame(frame(FrameAck, 2), 30), "ProposeCommit")
		}
		expect(t, "suspected while sealed", s.Suspected(31), "abort: the target is suspected of being down")
		expect(t, "not repeated", s.Suspected(32), "")
		expect(t, "suspected and aborted", s.Assigned(aborted, 33), "AbortExport")
		expect(t, "move has ended", s.Suspected(34), "")
	}

	s = begin()
	expect(t, "shard was reassigned", s.Assigned(topology.Assignment{Primary: 3, Epoch: 8}, 5), "Drop")
}

// A shard whose seal cannot complete is not sealed, and does not stay sealed until SealTimeout.
func TestSourceDoesNotSealInVain(t *testing.T) {
	const abort = "abort: a key is locked by a transaction whose node is down"
	begin := func(unsealable bool, want string) *Source {
		s := NewSource(0, moving, 0)
		s.Begin(0)
		s.Frame(frame(FrameReady, 0), 0)
		progress := engine.Progress{Unsealable: unsealable}
		expect(t, "all keys exported", s.Chunk([]byte("0"), false, nil, progress, 0), want)
		s.Frame(frame(FrameAck, 1), 0)
		return s
	}
	s := begin(true, "chunk 0, ExportChunk")
	expect(t, "not throttled", s.Tick(LockedKeysTimeout-1, ThrottleBacklog+1), "")
	expect(t, "still in doubt", s.Tick(LockedKeysTimeout, 0), abort)

	s = begin(true, "chunk 0, ExportChunk")
	expect(t, "resolved in time", s.Chunk(nil, false, nil, remaining(0), 10), "Seal, ExportChunk")

	s = begin(false, "chunk 0, Seal, ExportChunk")
	expect(t, "in doubt after the seal", s.Chunk(nil, false, nil, engine.Progress{Unsealable: true}, 10), abort)
}

// TestSourceThrottles verifies that the source briefly seals the shard when changes outpace the transfer, and
// eventually seals it even if the backlog never becomes small.
func TestSourceThrottles(t *testing.T) {
	s := NewSource(0, moving, 0)
	s.Begin(0)
	s.Frame(frame(FrameReady, 0), 0)
	chunk := func(left, backlog int, now int64) []Action {
		return s.Chunk([]byte("x"), false, nil, engine.Progress{Remaining: left, PendingBytes: backlog}, now)
	}
	expect(t, "backlog at the limit", chunk(manyKeys, ThrottleBacklog, 1), "chunk 0, ExportChunk")
	expect(t, "backlog over the limit", chunk(manyKeys, ThrottleBacklog+1, 2), "chunk 1, Seal, ExportChunk")
	expect(t, "backlog above half", chunk(manyKeys, ThrottleBacklog/2+1, 3), "chunk 2, ExportChunk")
	expect(t, "backlog has shrunk", chunk(manyKeys, ThrottleBacklog/2, 4), "chunk 3, Unseal, ExportChunk")
	s.Frame(frame(FrameAck, 4), 2+SealTimeout)
	expect(t, "backlog over the limit again", chunk(manyKeys, ThrottleBacklog+1, 2+SealTimeout),
		"chunk 4, Seal, ExportChunk")
	expect(t, "seal timer restarts", s.Tick(3+SealTimeout, ThrottleBacklog), "")
	expect(t, "backlog has shrunk", s.Tick(4+SealTimeout, 0), "Unseal")
	expect(t, "only changes remain", chunk(0, SealBelow+1, 5001), "chunk 5, ExportChunk")
	expect(t, "catch-up timeout", chunk(0, SealBelow+1, 5001+CatchUpTimeout), "chunk 6, Seal, ExportChunk")
}

func TestSourceDoesNotSealForUnreachableTarget(t *testing.T) {
	s := NewSource(0, moving, 0)
	s.Begin(0)
	expect(t, "all keys exported", s.Chunk([]byte("x"), false, nil, remaining(0), 1), "chunk 0, ExportChunk")
	expect(t, "no response yet", s.Tick(FirstResponseTimeout, 0), "chunk 0")
	expect(t, "no response", s.Tick(1+FirstResponseTimeout, 0), "abort: the target is not responding")
}

// TestSourceUnresponsiveTarget verifies that clients are not blocked for an unresponsive target, and that the backlog
// is bounded.
func TestSourceUnresponsiveTarget(t *testing.T) {
	s := NewSource(0, moving, 0)
	s.Begin(0)
	s.Frame(frame(FrameReady, 0), 0)
	s.Chunk([]byte("x"), false, nil, remaining(manyKeys), 1)
	expect(t, "backlog over the limit", s.Tick(2, ThrottleBacklog+1), "Seal")
	expect(t, "target is unresponsive", s.Tick(1+ResendAfter, ThrottleBacklog+1), "chunk 0, Unseal")
	expect(t, "backlog at the limit", s.Tick(2+ResendAfter, MaxBacklog), "")
	expect(t, "backlog over the maximum", s.Tick(3+ResendAfter, MaxBacklog+1),
		"abort: the target cannot keep up with writes")
}

// TestSourceLockedKeys verifies that the shard is sealed when sagas hold the remaining keys for too long.
func TestSourceLockedKeys(t *testing.T) {
	s := NewSource(0, moving, 0)
	s.Begin(0)
	s.Chunk([]byte("x"), false, nil, remaining(1), 1)
	s.Frame(frame(FrameAck, 1), 2)
	expect(t, "nothing to send", s.Chunk(nil, false, nil, remaining(1), 3), "")
	expect(t, "progress resumes", s.Chunk([]byte("x"), false, nil, remaining(1), 900), "chunk 1, ExportChunk")
	s.Frame(frame(FrameAck, 2), 901)
	expect(t, "nothing to send", s.Chunk(nil, false, nil, remaining(1), 1000), "")
	expect(t, "before the timeout", s.Tick(999+LockedKeysTimeout, 0), "ExportChunk")
	expect(t, "at the timeout", s.Tick(1000+LockedKeysTimeout, 0), "Seal")
}

func TestTarget(t *testing.T) {
	target := NewTarget(0, moving)
	expect(t, "begin", target.Begin(), "BeginImport, ready 0")
	expect(t, "out of order", target.Frame(frame(FrameChunk, 1)), "")
	expect(t, "another move", target.Frame(&Frame{Kind: FrameChunk, Move: 8}), "")
	expect(t, "first chunk", target.Frame(frame(FrameChunk, 0)), "ImportChunk")
	expect(t, "second chunk is queued", target.Frame(frame(FrameChunk, 1)), "")
	expect(t, "duplicate chunk", target.Frame(frame(FrameChunk, 1)), "")
	expect(t, "chunk imported", target.Imported(false, nil), "ack 1, ImportChunk")
	expect(t, "chunk imported", target.Imported(false, nil), "ack 2")
	expect(t, "the acknowledgement was lost", target.Frame(frame(FrameChunk, 0)), "ack 2")
	expect(t, "reconnected", target.Reconnected(), "ready 2")
	expect(t, "last chunk", target.Frame(frame(FrameChunk, 2)), "ImportChunk")
	expect(t, "chunk imported", target.Imported(true, nil), "ack 3")
	expect(t, "undecided", target.Assigned(moving), "")
	expect(t, "committed", target.Assigned(committed), "Open")
	if !target.Done() || target.Err() != nil {
		t.Error("Done and Err after the commit:", target.Done(), target.Err())
	}
	expect(t, "after the commit", target.Frame(frame(FrameChunk, 2)), "")
}

func TestTargetDiscards(t *testing.T) {
	for _, assignment := range []topology.Assignment{
		aborted, {Primary: 2, Epoch: 6, LostAt: 99}, {Primary: 3, Epoch: 9},
	} {
		target := NewTarget(0, moving)
		target.Begin()
		target.Frame(frame(FrameChunk, 0))
		target.Imported(true, nil)
		expect(t, "move has ended", target.Assigned(assignment), "Discard")
	}
	target := NewTarget(0, moving)
	target.Begin()
	expect(t, "committed without data", target.Assigned(committed), "Discard")
	if target.Err() != ErrIncomplete {
		t.Error("want ErrIncomplete, got", target.Err())
	}
}

func TestTargetRefuses(t *testing.T) {
	target := NewTarget(0, moving)
	target.Begin()
	target.Frame(frame(FrameChunk, 0))
	target.Frame(frame(FrameChunk, 1))
	actions := target.Imported(false, errors.New(strings.Repeat("long ", 1000)))
	expect(t, "invalid chunk", actions, "refuse 0")
	if f := actions[0].(Send).Frame; len(f.Body) > MaxReason {
		t.Errorf("the reason has %d bytes", len(f.Body))
	}
	expect(t, "refusal is permanent", target.Frame(frame(FrameChunk, 0)), "refuse 0")
	expect(t, "aborted", target.Assigned(aborted), "Discard")
}

func TestTargetWindow(t *testing.T) {
	target := NewTarget(0, moving)
	target.Begin()
	for i := range uint64(2 * Window) {
		target.Frame(frame(FrameChunk, i))
	}
	if len(target.queue) != Window {
		t.Errorf("%d chunks are queued, want %d", len(target.queue), Window)
	}
}

func FuzzParse(f *testing.F) {
	for _, kind := range []FrameKind{FrameChunk, FrameAck, FrameReady, FrameRefuse, 9} {
		f.Add((&Frame{Kind: kind, Shard: 3, Move: 7, Seq: 1 << 60}).Append(nil))
		f.Add((&Frame{Kind: kind, Body: make([]byte, 300)}).Append(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		frame, err := Parse(b)
		if err != nil {
			return
		}
		if encoded := frame.Append(nil); string(encoded) != string(b) {
			t.Fatalf("%q is re-encoded as %q", b, encoded)
		}
	})
}

func TestSplitDoesNotWaitForTransactionInDoubt(t *testing.T) {
	s := NewSource(0, topology.Assignment{Primary: 1, Epoch: 5, MoveTarget: 1, MoveID: 7, SplitAt: 100}, 0)
	s.Begin(0)
	s.Frame(&Frame{Kind: FrameReady, Move: 7}, 0)
	for _, c := range []struct {
		now   int64
		phase string
	}{{0, "sealed"}, {SplitWaitTimeout - 1, "sealed"}, {SplitWaitTimeout, "aborting"}} {
		s.Chunk(nil, false, nil, engine.Progress{}, c.now)
		if s.Status().Phase != c.phase {
			t.Errorf("after %d ms: phase %s, want %s", c.now, s.Status().Phase, c.phase)
		}
	}
}
