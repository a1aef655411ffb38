package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/reply"
)

// firstFilled returns the first of keys that holds elements, as the command size tells; nil: none does. It is an error if one
// before it holds another type: that is written, and refused is true. Where steps travel, all are looked at in one round.
func firstNonEmpty(t *saga.Tx, keys [][]byte, sizeCmd string) (key []byte, failed bool) {
	cmd, perRound := t.Find(sizeCmd), 1
	if t.Mode().Coordinated() {
		perRound = len(keys)
	}
	for len(keys) > 0 {
		steps := t.Steps(min(perRound, len(keys)))
		for i := range steps {
			steps[i] = saga.Step{Cmd: cmd, Args: [][]byte{nil, keys[i]}, Key: 1}
		}
		t.Do(steps)
		for i := range steps {
			switch v, _ := reply.Parse(steps[i].Reply); {
			case v.IsError() && t.Call.Resumed:
			case v.IsError():
				t.Out.Error(reply.Error(v.Bulk))
				return nil, true
			case v.Int > 0:
				return keys[i], false
			}
		}
		keys = keys[len(steps):]
	}
	return nil, false
}

// passesOver removes the reply since start if it is an error of a call that runs again after it was
// blocked: the key has another type, and the call waits on. It tells whether it did so.
func discardWrongType(t *saga.Tx, start int) bool {
	if !t.Call.Resumed || t.Out.Buf[start] != '-' {
		return false
	}
	t.Out.Buf = t.Out.Buf[:start]
	t.Out.Errs--
	return true
}
