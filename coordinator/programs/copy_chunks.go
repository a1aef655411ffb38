package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// This file copies large values for COPY and RENAME. See saga.ChunkLimits.

// imageStep returns the step that reads a key's value in the form that ~put accepts. For a large value the step
// returns only its size.
func imageStep(t *saga.Tx, key []byte) saga.Step {
	limits := num.AppendInt(t.Buffer(2*maxIntBytes), int64(t.Env().Chunks.MaxInline))
	n := len(limits)
	limits = num.AppendInt(limits, int64(maxReplyString(t, 1)))
	return saga.Step{Cmd: t.Find("~smallimage"), Args: t.StepArgs(nil, key, limits[:n:n], limits[n:]), Key: 1}
}

// copySource is the source value of a COPY or RENAME.
type copySource struct {
	exists bool
	image  []byte // nil if the value is large; see copyLarge
	// stringSize and expiry describe a large string. stringSize is 0 for any other value.
	stringSize int
	expiry     int64
}

func parseCopySource(t *saga.Tx, resp []byte) copySource {
	switch v, rest := reply.Parse(resp); v.Kind {
	case ':':
		t.Mode().RestartIfLarge(int(v.Int))
		return copySource{exists: true}
	case '*':
		size, rest := reply.Parse(rest)
		expiry, _ := reply.Parse(rest)
		restartIfSlow(t, int(size.Int))
		return copySource{exists: true, stringSize: int(size.Int), expiry: expiry.Int}
	default:
		return copySource{exists: v.Bulk != nil, image: v.Bulk}
	}
}

// copyLarge copies the large value at src to the key dst in database db, and emits the event there. If beforeLast is
// not nil, it is called before the last chunk is stored, when src is no longer needed.
func (value copySource) copyLarge(t *saga.Tx, src []byte, db int, dst []byte, event string, beforeLast func()) {
	if value.stringSize > 0 {
		s := largeString{key: src, size: value.stringSize, expiry: value.expiry}
		defer s.release()
		s.tryPin(t)
		s.store(t, db, dst, event, beforeLast)
		return
	}
	for cursor, last := []byte{}, false; !last; {
		_, rest := reply.Parse(runTransient(t, "~exportchunk", nil, src, cursor, intArg(db), dst))
		ops, rest := reply.Parse(rest)
		next, _ := reply.Parse(rest)
		cursor = append([]byte(nil), next.Bulk...)
		args := [][]byte{nil, dst, append([]byte(nil), ops.Bulk...)}
		if last = len(cursor) == 0; last {
			if args = append(args, []byte(event)); beforeLast != nil {
				beforeLast()
			}
		}
		storeChunk(t, db, "~importchunk", args...)
	}
}

// storeChunk runs a step that stores a chunk of a value in database db, and that has no reply.
func storeChunk(t *saga.Tx, db int, step string, args ...[]byte) {
	selected := t.DB
	defer func() { t.DB = selected }()
	t.DB = db
	if resp := runTransient(t, step, args...); len(resp) > 0 {
		panic("programs: " + step + " failed: " + string(resp))
	}
	t.Mode().ThrottleLog()
}
