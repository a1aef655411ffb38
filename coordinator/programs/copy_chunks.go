package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// This file copies large collections in chunks. See saga.ChunkLimits.

// imageStep returns the step that reads a key's value in the form that ~put accepts. For a large collection the step
// returns only the number of elements.
func imageStep(t *saga.Tx, key []byte) saga.Step {
	return saga.Step{
		Cmd: t.Find("~smallimage"), Args: [][]byte{nil, key, num.AppendInt(nil, int64(t.Env().Chunks.MaxInline))},
		Key: 1,
	}
}

// copySource is the source value of a COPY or RENAME.
type copySource struct {
	exists bool
	image  []byte // nil if the value is large and must be copied in chunks
}

func parseCopySource(t *saga.Tx, resp []byte) copySource {
	v, _ := reply.Parse(resp)
	if resp[0] == ':' {
		t.Mode().RestartIfLarge(int(v.Int))
		return copySource{exists: true}
	}
	return copySource{exists: v.Bulk != nil, image: v.Bulk}
}

// copyInChunks copies the large value at src to the key dst in database db.
func copyInChunks(t *saga.Tx, src []byte, db int, dst []byte, event string) {
	selected := t.DB
	defer func() { t.DB = selected }()
	for cursor, targetDB := []byte{}, num.AppendInt(nil, int64(db)); ; {
		_, rest := reply.Parse(runTransient(t, "~exportchunk", nil, src, cursor, targetDB, dst))
		ops, rest := reply.Parse(rest)
		next, _ := reply.Parse(rest)
		cursor = append([]byte(nil), next.Bulk...)
		args := [][]byte{nil, dst, append([]byte(nil), ops.Bulk...)}
		if len(cursor) == 0 {
			args = append(args, []byte(event))
		}
		t.DB = db
		runTransient(t, "~importchunk", args...)
		if t.DB = selected; len(cursor) == 0 {
			return
		}
	}
}
