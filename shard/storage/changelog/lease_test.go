package changelog_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

func TestReadsNeedALeaseFromEveryRemoteReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, c := changelog.New(), clock.NewSimulated("").Clock()
		var readers [2]*changelog.Reader
		for i := range readers {
			readers[i] = log.AddReader(func(*changelog.Reader, []byte, uint64) {})
			readers[i].SetRemote(true)
		}
		expect := func(state string, waits bool) {
			t.Helper()
			log.Flush()
			sent := log.Last()
			if got := log.ConfirmRead(); waits && got <= sent || !waits && got != 0 {
				t.Errorf("%s: the read waits for position %d, and %d had been sent", state, got, sent)
			}
		}
		readers[0].GrantLease(c, 2*time.Second)
		expect("with one of two leases", true)
		readers[1].GrantLease(c, time.Second)
		expect("with both leases", false)
		time.Sleep(time.Second)
		expect("after a lease has expired", true)
		if first := log.Last(); log.ConfirmRead() != first {
			t.Error("two reads did not share a record that is still unsent")
		}
		readers[1].SetRemote(false)
		expect("after that reader was dropped", false)
	})
}
