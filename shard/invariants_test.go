//go:build invariants

package shard_test

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// expectViolation fails the test unless fault panics with a message that contains want.
func expectViolation(t *testing.T, want string, fault func()) {
	t.Helper()
	defer func() {
		if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
			t.Errorf("got panic %q, want one with %q", got, want)
		}
	}()
	fault()
}

func TestUnlockBeforeLoggingIsDetected(t *testing.T) {
	h := enginetest.New(t, shard.Commands(), func(o *engine.Options) { o.Changelog = changelog.New().Shard(0) })
	actors := system.New(slog.New(slog.DiscardHandler))
	defer actors.Shutdown()
	handle, err := shard.Spawn(actors, 0, h.Engine)
	if err != nil {
		t.Fatal(err)
	}
	for !handle.TryLock() { // The actor is still starting.
		runtime.Gosched()
	}
	args := [][]byte{[]byte("SET"), []byte("k"), []byte("v")}
	h.Engine.Step(&engine.Request{
		Cmd: h.Table.Lookup(args[0]), Key: 1, Slot: slot.Of(args[1]), Args: args, Out: &reply.Writer{}, Now: h.Now,
	}, nil)
	expectViolation(t, "before its changes are logged", handle.Unlock)
	h.Engine.FlushEffects()
	handle.Unlock()
}

func TestSplitWithoutSealIsDetected(t *testing.T) {
	h := enginetest.New(t, shard.Commands())
	expectViolation(t, "not sealed", func() { h.Engine.Narrow(slot.Count / 2) })
}

func TestKeyPatternThatMovesKeyIsDetected(t *testing.T) {
	h := enginetest.New(t, shard.Commands())
	h.Expect("SET bull:mail:1 v", "+OK")
	patterns, err := topology.NewKeyPatterns("bull:*:")
	if err != nil {
		t.Fatal(err)
	}
	expectViolation(t, "change the slot of a stored key", func() { h.Engine.SetKeyPatterns(patterns) })
}
