package replay_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/storage/replay"
)

// TestPanicFailsTheReplay verifies that a panic in a worker fails the replay instead of crashing the process.
func TestPanicFailsTheReplay(t *testing.T) {
	r := replay.New(nil, true)
	r.Do(0, func() { panic("injected panic") })
	if _, err := r.Finish(); err == nil || !strings.Contains(err.Error(), "injected panic") {
		t.Errorf("got error %v", err)
	}
}
