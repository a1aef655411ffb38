package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// Copies of large collections in slices, see Slices.

// imageOf returns the step that asks for the value of a key, as ~put takes it. A large collection only replies with its size.
func imageStep(t *saga.Tx, key []byte) saga.Step {
	return saga.Step{Cmd: t.Find("~fewimage"), Args: [][]byte{nil, key, num.AppendInt(nil, int64(t.Env().Slices.MaxInline))}, Key: 1}
}

// copied is the value of a key, for another one.
type copySource struct {
	exists bool
	image  []byte // nil: it is large, and stays where it is
}

func parseCopySource(t *saga.Tx, resp []byte) copySource {
	v, _ := reply.Parse(resp)
	if resp[0] == ':' {
		t.Mode().NeedsSlicing(int(v.Int))
		return copySource{exists: true}
	}
	return copySource{exists: v.Bulk != nil, image: v.Bulk}
}

// putSlices gives the large value of a key to another one, in a database.
func copyInChunks(t *saga.Tx, from []byte, db int, to []byte, event string) {
	selected := t.DB
	defer func() { t.DB = selected }()
	for cursor, targetDB := []byte{}, num.AppendInt(nil, int64(db)); ; {
		_, rest := reply.Parse(runTransient(t, "~part", nil, from, cursor, targetDB, to))
		ops, rest := reply.Parse(rest)
		next, _ := reply.Parse(rest)
		cursor = append([]byte(nil), next.Bulk...)
		args := [][]byte{nil, to, append([]byte(nil), ops.Bulk...)}
		if len(cursor) == 0 {
			args = append(args, []byte(event))
		}
		t.DB = db
		runTransient(t, "~fill", args...)
		if t.DB = selected; len(cursor) == 0 {
			return
		}
	}
}
