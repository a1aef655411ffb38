package backup_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/backup/archiver"
	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
	"github.com/troupedb/troupe/gateway/backup/restore"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
)

// largeValueBytes is too large for the changes to be stored in a manifest.
const largeValueBytes = 100_000

// writeLarge sets a key to a value that does not compress, and lets a round pass.
func (f *fixture) writeLarge(key string) {
	value := make([]byte, largeValueBytes)
	_, _ = rand.Read(value) // It never fails.
	f.SendArgs("SET", key, string(value))
	f.Read()
	time.Sleep(3 * time.Second)
}

// newest returns the last name with the given prefix.
func newest(store *objectstoretest.Memory, prefix string) string {
	return slices.Max(slices.DeleteFunc(store.Names(), func(s string) bool { return !strings.HasPrefix(s, prefix) }))
}

// expectRepair verifies that the node has reported an object, and that its newest point is intact and has the key.
func (f *fixture) expectRepair(object, key string) {
	f.T.Helper()
	if repair := f.node.Archiver.Status().Repair; !strings.Contains(repair.Cause, object) || repair.Pending() {
		f.T.Fatalf("after damage to %s, the repair is %+v", object, repair)
	}
	f.awaitKey(key)
}

// TestAudit deletes or truncates an object of each kind after an audit has found it intact.
func TestAudit(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const auditTime = 3*time.Minute + 10*time.Second
		store := &objectstoretest.Memory{}
		f := startSimulated(t, store)
		f.writeLarge("first")
		for i, kind := range []string{"changes/", "points/", "bases/", "state/"} {
			f.writeLarge(kind)
			object := newest(store, kind)
			time.Sleep(auditTime)
			if i%2 == 0 {
				must(0, store.Delete(t.Context(), object))
			} else {
				store.Replace(object, []byte("short"))
			}
			time.Sleep(auditTime)
			f.expectRepair(object, kind)
		}
		if gaps := f.events(archive.GapEvent); len(gaps) > 0 {
			t.Errorf("the repairs have caused the gaps %q, after which a standby would reload", gaps)
		}
	})
}

// whileOff calls change while the node's backups are off, so that a new leader finds the result.
func (f *fixture) whileOff(change func()) {
	f.SendArgs("CONFIG", "SET", "backup-url", "")
	f.Read()
	time.Sleep(time.Second)
	change()
	f.Expect("CONFIG SET backup-url /archive", "+OK")
	time.Sleep(20 * time.Second)
}

func flipBit(t *testing.T, store *objectstoretest.Memory, name string) {
	object := must(store.Get(t.Context(), name))
	object[len(object)/2] ^= 1
	store.Replace(name, object)
}

func TestNewestManifestIsCorrupt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &objectstoretest.Memory{}
		f := startSimulated(t, store)
		f.writeLarge("k")
		f.whileOff(func() { flipBit(t, store, newest(store, "points/")) })
		f.expectRepair("points/", "k")
	})
}

// TestReadBack corrupts an object without changing its size, and makes the daily check due.
func TestReadBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &objectstoretest.Memory{}
		f := startSimulated(t, store)
		f.writeLarge("k")
		object := newest(store, "bases/")
		flipBit(t, store, object)
		(&standbyFixture{t: t, archive: f.archive}).appendManifest(func(m *archive.Manifest) {
			m.ReadBack = m.ReadBack.Add(-24 * time.Hour)
		})
		time.Sleep(30 * time.Second)
		f.expectRepair(object, "k")
		if m := must(f.archive.Latest(t.Context())); time.Since(m.ReadBack) > time.Minute {
			t.Errorf("the last read-back is recorded at %v", m.ReadBack)
		}
	})
}

// TestArchiveLeavesObjectsBehind verifies that backups can resume where only the last round's objects are left.
func TestArchiveLeavesObjectsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &objectstoretest.Memory{}
		f := startSimulated(t, store)
		f.writeLarge("first")
		f.writeLarge("second")
		kept := []string{newest(store, "points/"), newest(store, "changes/")}
		for _, name := range store.Names() {
			if !slices.Contains(kept, name) {
				must(0, store.Delete(t.Context(), name))
			}
		}
		f.expectCondition(rounds.Failing)
		f.Expect("CONFIG SET backup-url /archive", "+OK")
		f.expectCondition(rounds.Running)
		f.expectRepair("bases/", "first")
		h := must(restore.Open(t.Context(), store))
		if err := h.CheckPoint(t.Context(), h.Oldest(), restore.Options{}); !errors.As(err, new(*restore.DamageError)) {
			t.Errorf("the check of a deleted point returned %v", err)
		}
	})
}

func TestPrune(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &objectstoretest.Memory{}
		f := startSimulated(t, store)
		for range 10 {
			f.writeLarge("k")
		}
		f.whileOff(func() {}) // The gap makes the node write new base backups.
		for range 10 {
			f.writeLarge("k")
		}
		store.SetCapacity(20 * largeValueBytes)
		f.writeLarge("last")
		f.expectCondition(rounds.Failing)
		f.Match("TROUPE STOP YES", "nothing was stopped.*no space left")
		if u := f.node.Archiver.Status().Usage; u.Bytes < 20*largeValueBytes || u.Capacity != u.Bytes {
			t.Errorf("the usage of a full store is %+v", u)
		}
		for i, values := range [][2]int64{{11, 12}, {2, 2}} { // The last value may not have been uploaded at first.
			command := []string{fmt.Sprint(time.Now().UnixMilli()), "ALL"}[i]
			result := decode[archiver.Pruned](t, f.Do("TROUPE BACKUP PRUNE "+command))
			if n := result.Bytes / largeValueBytes; n < values[0] || n > values[1] {
				t.Errorf("PRUNE %s returned %+v, want the size of %d values", command, result, values)
			}
			must(f.archive.Verify(t.Context(), must(f.archive.Latest(t.Context())), archive.VerifyOptions{
				Damaged: func(d archive.Damage) { t.Error(d) }, Progress: func(int64, int64) {},
			}))
			f.awaitKey("last")
		}

		startSimulated(t, store).Match("TROUPE BACKUP PRUNE ALL", "deleting 0 objects.*does not belong")
		must(0, store.Delete(t.Context(), newest(store, "bases/")))
		f.Match("TROUPE BACKUP PRUNE ALL", "deleting 0 objects.*is damaged")
	})
}
