package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/reply"
)

// firstNonEmpty returns the first key for which the command sizeCmd reports any elements, or nil if there is none. If
// an earlier key holds another type, firstNonEmpty writes the error reply and sets failed. A call that has resumed
// after blocking fails only if a later key has elements, because nothing else would have woken it in Redis. When steps
// may run on other nodes, all keys are checked in one round.
func firstNonEmpty(t *saga.Tx, keys [][]byte, sizeCmd string) (key []byte, failed bool) {
	cmd, perRound := t.Find(sizeCmd), 1
	if t.Mode().Coordinated() {
		perRound = len(keys)
	}
	var wrongType reply.Error
	for len(keys) > 0 {
		steps := t.Steps(min(perRound, len(keys)))
		for i := range steps {
			steps[i] = saga.Step{Cmd: cmd, Args: [][]byte{nil, keys[i]}, Key: 1}
		}
		t.Do(steps)
		for i := range steps {
			switch v, _ := reply.Parse(steps[i].Reply); {
			case v.IsError() && t.Call.Resumed != nil:
				wrongType = reply.Error(v.Bulk)
			case v.IsError():
				t.Out.Error(reply.Error(v.Bulk))
				return nil, true
			case v.Int > 0 && wrongType != "":
				t.Out.Error(wrongType)
				return nil, true
			case v.Int > 0:
				return keys[i], false
			}
		}
		keys = keys[len(steps):]
	}
	return nil, false
}

// discardWrongType removes the reply written since start if it is an error and the call is being retried after
// blocking. The error means that the key now holds another type, so the call keeps waiting. It reports whether it
// removed the reply.
func discardWrongType(t *saga.Tx, start int) bool {
	if t.Call.Resumed == nil || t.Out.Buf[start] != '-' {
		return false
	}
	t.Out.Buf = t.Out.Buf[:start]
	t.Out.Errs--
	return true
}
