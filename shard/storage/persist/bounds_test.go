package persist_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// killedWithSegments returns the files of a killed node, and the names of its three or more segments.
func killedWithSegments(n *node) (fs *vfs.Memory, segments []string) {
	defer n.store.Close()
	for len(segments) < 3 {
		n.RandomOp()
		n.Log.Flush()
		names, _ := n.fs.List()
		segments = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".log") })
	}
	if err := n.store.Sync(); err != nil {
		n.t.Fatal(err)
	}
	return n.fs.AfterProcessExit(), segments
}

// TestMissingSegments verifies that Open refuses a log with deleted or emptied segments until it has been repaired.
func TestMissingSegments(t *testing.T) {
	fresh := &node{t: t, rand: rand.New(rand.NewPCG(1, 2)), fs: vfs.NewMemory()}
	fresh.start()
	for kind, n := range map[string]*node{"log only": fresh, "checkpoints": populatedNode(t, 1)} {
		intact, all := killedWithSegments(n)
		cases := map[string][]string{"first": all[:1], "second": all[1:2], "last": all[len(all)-1:], "all": all}
		for which, lost := range cases {
			for _, deleted := range []bool{true, false} {
				t.Run(fmt.Sprintf("%s/%s/deleted=%t", kind, which, deleted), func(t *testing.T) {
					fs := intact.AfterProcessExit()
					for _, name := range lost {
						fs.SetFile(name, nil)
						if deleted {
							_ = fs.Remove(name)
						}
					}
					expectRefusalUntilRepair(t, n, fs)
				})
			}
		}
	}
}

func expectRefusalUntilRepair(t *testing.T, n *node, fs vfs.FS) {
	dryRun, _ := persist.Repair(fs, true)
	for range 2 { // The first attempt must not remove the evidence.
		if _, _, err := persist.Open(n.options(fs)); !errors.Is(err, persist.ErrCorrupt) {
			t.Fatalf("Open = %v, want ErrCorrupt", err)
		}
	}
	if found, err := persist.Repair(fs, false); err != nil || len(found) == 0 || !reflect.DeepEqual(found, dryRun) {
		t.Fatalf("Repair found %v, and the dry run found %v; error %v", found, dryRun, err)
	}
	for range 2 {
		store, _, err := persist.Open(n.options(fs))
		if err != nil {
			t.Fatal("after the repair:", err)
		}
		_ = store.Close()
	}
}
