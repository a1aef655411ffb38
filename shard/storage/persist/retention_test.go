package persist_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// withRetainedLog returns a node that has taken a checkpoint while it retained several segments after position.
func withRetainedLog(t *testing.T) (n *node, position uint64) {
	n = &node{t: t, rand: rand.New(rand.NewPCG(1, 5)), fs: vfs.NewMemory()}
	n.start()
	t.Cleanup(func() { _ = n.store.Close() })
	n.fill()
	position = n.write(50)
	n.store.RetainLog(position)
	n.ResolveAll(true)
	n.fill()
	n.quietCheckpoint()
	return n, position
}

func TestRetainedLogSurvivesCheckpointAndRestart(t *testing.T) {
	n, position := withRetainedLog(t)
	for range 2 {
		var got, want []byte
		err := n.store.ReadLog(position, func(records []byte, end uint64) error {
			if got = append(got, records...); end != position+uint64(len(got)) {
				t.Errorf("%d bytes after position %d end at %d", len(got), position, end)
			}
			return nil
		})
		for _, batch := range n.records {
			if batch.end > position {
				want = append(want, batch.data...)
			}
		}
		if err != nil || !bytes.Equal(got, want) {
			t.Fatalf("got %d bytes and the error %v, want %d bytes", len(got), err, len(want))
		}
		if n.store.HasLog(0) || n.store.HasLog(n.Log.Last()+1) {
			t.Error("the store claims to have records outside its journal")
		}
		n.restart()
		n.write(50)
	}
}

func TestRetentionEnds(t *testing.T) {
	for name, end := range map[string]func(*node){
		"on request":     func(n *node) { n.store.RetainLog(persist.RetainNothing) },
		"on a full disk": func(n *node) { n.shortOfSpace = true },
	} {
		n, position := withRetainedLog(t)
		if n.store.CheckpointDue(1, 10_000) {
			t.Error("the retained segments make a round due")
		}
		end(n)
		if !n.store.CheckpointDue(1, 10_000) {
			t.Errorf("%s: no round is due", name)
		}
		n.quietCheckpoint()
		if n.store.HasLog(position) {
			t.Errorf("%s: the journal still has %d bytes", name, n.store.Bytes())
		}
	}
}

// A replica must get a full sync instead of asking for the same unreadable records again.
func TestUnreadableLogIsNotOfferedAgain(t *testing.T) {
	n, position := withRetainedLog(t)
	names, _ := n.fs.List()
	first := slices.IndexFunc(names, func(name string) bool { return strings.HasSuffix(name, ".log") })
	if err := n.fs.Truncate(names[first+1], 100); err != nil {
		t.Fatal(err)
	}
	if err := n.store.ReadLog(position, nil); !errors.Is(err, persist.ErrNotRetained) || n.store.HasLog(position) {
		t.Errorf("got %v, and HasLog is %t", err, n.store.HasLog(position))
	}
}

func TestRestartRemembersSizeOfCheckpoints(t *testing.T) {
	n, _ := withRetainedLog(t)
	want := n.store.Stats().Bytes
	n.restart()
	if got := n.store.Stats().Bytes; got != want {
		t.Errorf("got %d bytes, want %d", got, want)
	}
}

func (n *node) availableBytes() int64 {
	if n.shortOfSpace {
		return 10_000
	}
	return vfs.Unlimited
}
