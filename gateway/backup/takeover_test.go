package backup_test

import (
	"bufio"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/bench/sim/memnet"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
)

// startSimulated starts an isolated node with a network and a clock of its own, in a synctest bubble.
func startSimulated(t *testing.T, store objectstore.Store) *fixture {
	host := memnet.New(1, time.Millisecond).AddHost(netip.AddrFrom4([4]byte{127, 77, 0, 1})).Start()
	node := servertest.Start(t, func(cfg *server.Config) {
		cfg.Network, cfg.Portable, cfg.Clock = host, true, clock.NewSimulated("boot").Clock()
		cfg.Bind, cfg.Port, cfg.ClusterModePort = "127.77.0.1", 6379, 6380
		cfg.Settings = map[string]string{"backup-url": "/archive"}
		cfg.OpenStore = func(string) (objectstore.Store, error) { return store, nil }
	})
	conn, err := network.DialTimeout(t.Context(), host, node.Addr().String(), time.Second)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	client := &servertest.Client{T: t, Conn: conn, Reader: bufio.NewReader(conn)}
	return &fixture{Client: client, node: node, archive: archive.New(store)}
}

// TestTakeover verifies that a second cluster is fenced while the owner is alive, and continues the archive afterwards.
func TestTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &objectstoretest.Memory{}
		first := startSimulated(t, store)
		first.Expect("SET old 1", "+OK")
		before, _ := first.awaitKey("old")

		second := startSimulated(t, store)
		second.Expect("SET new 1", "+OK")
		// An abandoned restore leaves this record behind, which must not count as an import in progress.
		if _, err := second.node.UpstreamState.Swap(t.Context(), upstreamstate.Record{AbandonedID: "id"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Minute)
		if st := second.node.Archiver.Status(); st.Condition != rounds.Fenced || st.BacklogBytes > 0 {
			t.Errorf("while the owner is alive, the second node has the status %+v", st)
		}
		if st := first.node.Archiver.Status(); st.Condition != rounds.Running || st.Behind {
			t.Errorf("the idle owner has the status %+v", st)
		}

		first.SendArgs("CONFIG", "SET", "backup-url", "")
		first.Read()
		time.Sleep(time.Minute)
		after, keys := second.awaitKey("new")
		found, err := second.archive.PointAt(t.Context(), after.Manifest, before.Manifest.Time)
		if keys["old"] || err != nil || found.Number != before.Manifest.Number {
			t.Errorf("after the takeover, the keys are %v, and the earlier point is %v, %v", keys, found, err)
		}

		first.Expect("CONFIG SET backup-url /archive", "+OK")
		second.SendArgs("CONFIG", "SET", "backup-url", "")
		second.Read()
		time.Sleep(3 * time.Minute)
		if st := first.node.Archiver.Status(); st.Condition != rounds.Fenced || !st.Behind {
			t.Errorf("the former owner has the status %+v", st)
		}
	})
}

// TestArchiveDisappears verifies that a node does not silently start a new archive where the old one has been.
func TestArchiveDisappears(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &objectstoretest.Memory{}
		f := startSimulated(t, store)
		f.Expect("SET k 1", "+OK")
		f.awaitKey("k")
		synctest.Wait()
		for _, name := range store.Names() {
			_ = store.Delete(t.Context(), name) // A store in memory does not fail.
		}
		f.Expect("SET k 2", "+OK")
		time.Sleep(2 * time.Minute)
		if st := f.node.Archiver.Status(); st.Condition != rounds.Failing || len(store.Names()) > 0 {
			t.Fatalf("the status is %+v, and the store has %q", st, store.Names())
		}
		f.Expect("CONFIG SET backup-url /archive", "+OK")
		f.awaitKey("k")
	})
}

// TestLongInterval verifies that a long backup-interval delays neither a point on demand nor a shorter interval.
func TestLongInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startSimulated(t, &objectstoretest.Memory{})
		f.Expect("SET first 1", "+OK")
		f.awaitKey("first")
		f.Expect("CONFIG SET backup-interval 1h", "+OK")
		time.Sleep(time.Minute)
		for _, write := range []string{"SET second 1", "SELECT 0"} { // The latter changes nothing.
			f.Expect(write, "+OK")
			asked := time.Now().Truncate(time.Millisecond)
			err := f.node.Archiver.TakePoint(t.Context())
			if point := f.node.Archiver.RestorePoint(); err != nil || point.Before(asked) {
				t.Errorf("asked at %v, and got the point %v, %v", asked, point, err)
			}
			time.Sleep(time.Second)
		}
		f.Expect("SET third 1", "+OK")
		f.Expect("CONFIG SET backup-interval 2s", "+OK")
		time.Sleep(5 * time.Second)
		if st := f.node.Archiver.Status(); st.PointAge > 5*time.Second {
			t.Errorf("after the interval was lowered, the status is %+v", st)
		}
	})
}
