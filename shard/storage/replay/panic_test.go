package replay_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/storage/replay"
)

// TestPanicFailsTheReplay checks that a defect in a worker ends the replay with an error, and not the process.
func TestPanicFailsTheReplay(t *testing.T) {
	r := replay.New(nil, true)
	r.Do(0, func() { panic("a defect") })
	if _, err := r.Finish(); err == nil || !strings.Contains(err.Error(), "a defect") {
		t.Errorf("got error %v", err)
	}
}
