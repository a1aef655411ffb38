package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// Copies of large collections in slices, see Slices.

// imageOf returns the step that asks for the value of a key, as ~put takes it. A large collection only replies with its size.
func imageOf(t *saga.Tx, key []byte) saga.Step {
	return saga.Step{Cmd: t.Find("~fewimage"), Args: [][]byte{nil, key, num.AppendInt(nil, int64(t.Env().Slices.Most))}, Key: 1}
}

// copied is the value of a key, for another one.
type copied struct {
	there bool
	image []byte // nil: it is large, and stays where it is
}

func copyOf(t *saga.Tx, answer []byte) copied {
	v, _ := reply.Parse(answer)
	if answer[0] == ':' {
		t.Way().Long(int(v.Int))
		return copied{there: true}
	}
	return copied{there: v.Bulk != nil, image: v.Bulk}
}

// putSlices gives the large value of a key to another one, in a database.
func putSlices(t *saga.Tx, from []byte, db int, to []byte, event string) {
	selected := t.DB
	defer func() { t.DB = selected }()
	for place, into := []byte{}, num.AppendInt(nil, int64(db)); ; {
		_, rest := reply.Parse(brief(t, "~part", nil, from, place, into, to))
		ops, rest := reply.Parse(rest)
		next, _ := reply.Parse(rest)
		place = append([]byte(nil), next.Bulk...)
		args := [][]byte{nil, to, append([]byte(nil), ops.Bulk...)}
		if len(place) == 0 {
			args = append(args, []byte(event))
		}
		t.DB = db
		brief(t, "~fill", args...)
		if t.DB = selected; len(place) == 0 {
			return
		}
	}
}
