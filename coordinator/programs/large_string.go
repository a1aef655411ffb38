package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// A large string is never part of one step's arguments or reply. Within a node it passes by reference, and the keys
// that hold it share its memory until one of them is modified. Between nodes it passes in chunks, and so it does into
// the log. See saga.ChunkLimits.

// maxReplyString returns the length up to which a program fetches each of n strings in a step's reply. An inline
// program passes a string by reference whenever it can. Under a coordinator that takes more rounds, which pays off only
// for longer strings.
func maxReplyString(t *saga.Tx, n int) int {
	limit := t.Env().Chunks.MaxInlineBytes
	if t.Mode().Coordinated() {
		return min(limit, max(limit/n, data.MinExtentSize))
	}
	return min(limit, data.MinExtentSize)
}

// largeString is a string that a program reads or has computed. The program must defer a call of release, which then
// runs however the program ends.
type largeString struct {
	key    []byte // the key that holds the string, or nil if it has been computed
	size   int
	expiry int64  // in Unix milliseconds, or 0
	bytes  []byte // the contents, or nil if they must be read in chunks
	pin    data.Pin
	pinned bool // pin holds bytes
}

// newLargeString returns a string whose bytes the caller must fill in.
func newLargeString(size int) largeString {
	if size < data.MinExtentSize {
		return largeString{size: size, bytes: make([]byte, size)}
	}
	pin := data.AllocPin(size)
	return largeString{size: size, bytes: pin.Bytes(), pin: pin, pinned: true}
}

func (s *largeString) release() { s.pin.Release() }

// restartIfSlow moves the program off the event loop if a string of the given size may have to pass in many chunks. It
// must be called before the program writes.
func restartIfSlow(t *saga.Tx, size int) {
	t.Mode().RestartIfInterleaved()
	if size > t.Env().Chunks.MaxInlineBytes && (t.Mode().Coordinated() || t.Mode().Logged()) {
		t.Mode().RestartIfOnEventLoop()
	}
}

// tryPin takes a reference to the key's string if that is on this node.
func (s *largeString) tryPin(t *saga.Tx) {
	if t.Mode().Local(s.key) {
		s.pin = data.NewPin()
		runTransient(t, "~pin", nil, s.key, intArg(int(s.pin.ID())))
		s.bytes = s.pin.Bytes()
		s.pinned = s.bytes != nil
	}
}

// chunkStep returns the step that reads the bytes [from, to) of the key's string.
func (s *largeString) chunkStep(t *saga.Tx, from, to int) saga.Step {
	return saga.Step{Cmd: t.Find("~getchunk"), Args: [][]byte{nil, s.key, intArg(from), intArg(to)}, Key: 1}
}

// chunk returns the bytes [from, to). The result is valid until the program drops its replies.
func (s *largeString) chunk(t *saga.Tx, from, to int) []byte {
	if s.bytes != nil {
		return s.bytes[from:to]
	}
	steps := []saga.Step{s.chunkStep(t, from, to)}
	t.Do(steps)
	v, _ := reply.Parse(steps[0].Reply)
	return v.Bulk
}

// store stores the string at the key dst in database db, and emits the event there. If beforeLast is not nil, it is
// called before the last chunk is stored, when the string's own key is no longer needed.
func (s *largeString) store(t *saga.Tx, db int, dst []byte, event string, beforeLast func()) {
	byReference, chunkSize := s.pinned && t.Mode().Local(dst), s.size
	if limits := t.Env().Chunks; s.size > limits.MaxInlineBytes && (!byReference || t.Mode().Logged()) {
		chunkSize = limits.BytesPerStep
	}
	for from := 0; from < s.size; from += chunkSize {
		to, mark := min(from+chunkSize, s.size), t.Mark()
		step, content := "~putpinned", intArg(int(s.pin.ID()))
		if !byReference {
			step, content = "~putchunk", s.chunk(t, from, to)
		}
		if to == s.size && beforeLast != nil {
			beforeLast()
		}
		storeChunk(t, db, step, nil, dst, intArg(s.size), num.AppendInt(nil, s.expiry), []byte(event), intArg(from),
			intArg(to), content)
		t.DropReplies(mark)
	}
}

func intArg(n int) []byte { return num.AppendInt(nil, int64(n)) }
