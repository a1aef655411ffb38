package pubsub

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/gateway/node/admission"
)

func TestReceiveBatch(t *testing.T) {
	h := newUnconnectedHub()
	h.admission.SetLimits(&admission.Limits{})
	valid := (&message{kind: shardChannelKind, name: []byte("name"), payload: []byte("text")}).append(nil)
	receive := func(incarnation, serial uint64, messages []byte) error {
		header := batchHeader{incarnation: incarnation, serial: serial}
		return h.receiveBatch(1, slices.Concat(header.append(nil), messages), func([]byte) {})
	}
	for _, step := range []struct{ incarnation, serial, wantTotal uint64 }{
		{1, 5, 1},
		{1, 5, 1}, // resent
		{1, 7, 2},
		{1, 6, 2}, // delayed on a broken connection
		{2, 1, 3}, // after a restart
	} {
		if err := receive(step.incarnation, step.serial, valid); err != nil || h.received.Load() != step.wantTotal {
			t.Errorf("%+v: %d messages were delivered (error: %v)", step, h.received.Load(), err)
		}
	}
	for i, bad := range [][]byte{{0}, {byte(patternKind), 0, 0}, {9, 0, 0}, valid[:4], valid[:8], {0, 0x80}} {
		if receive(3, uint64(i), bad) == nil {
			t.Errorf("malformed message %x was accepted", bad)
		}
	}
}
