package console

import (
	"testing"
	"time"

	"github.com/troupedb/troupe/gateway/node/control"
)

func TestMoveOfOneLargeKeyStallsOnlyWithoutBytes(t *testing.T) {
	for step, want := range map[int64]string{0: "Move shards", 1000: ""} {
		var tracker taskTracker
		st, stalled := &control.ClusterStatus{Moves: []control.MoveStatus{{KeysLeft: 1}}}, ""
		for elapsed := time.Duration(0); elapsed < 2*stallAfter; elapsed += time.Second {
			st.Moves[0].Bytes += step
			_, stalled = tracker.update(movesOf(st), time.Unix(0, 0).Add(elapsed))
		}
		if stalled != want {
			t.Errorf("at %d bytes a second: got %q, want %q", step, stalled, want)
		}
	}
}
