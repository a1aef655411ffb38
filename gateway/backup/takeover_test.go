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
	"github.com/troupedb/troupe/gateway/backup/standby"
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

// ownerID returns the owner ID of the archive.
func (f *fixture) ownerID() string { return must(f.archive.Latest(f.T.Context())).OwnerID() }

// expectCondition lets the node read the archive, and checks the state of its backups.
func (f *fixture) expectCondition(want rounds.Condition) {
	f.T.Helper()
	time.Sleep(20 * time.Second)
	if st := f.node.Archiver.Status(); st.Condition != want {
		f.T.Errorf("the status is %+v, want the condition %v", st, want)
	}
}

// TestTakeover verifies that an archive changes its owner only by a command that names that owner.
func TestTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &objectstoretest.Memory{}
		first := startSimulated(t, store)
		first.Expect("SET old 1", "+OK")
		before, _ := first.awaitKey("old")
		first.SendArgs("CONFIG", "SET", "backup-url", "")
		first.Read()

		must(0, store.Delete(t.Context(), "troupe-archive")) // The new owner must replace it.
		readOnly := &faultyStore{Store: store}
		readOnly.readOnly.Store(true)
		second := startSimulated(t, readOnly)
		second.Expect("SET new 1", "+OK")
		time.Sleep(3 * time.Minute)
		second.expectCondition(rounds.Fenced)
		readOnly.readOnly.Store(false)

		second.Match("TROUPE BACKUP TAKE-OVER 12345678", "nothing was changed")
		takeOver := "TROUPE BACKUP TAKE-OVER " + first.ownerID()
		second.Expect(takeOver, "+OK")
		second.Expect(takeOver, "+OK")
		after, keys := second.awaitKey("new")
		found, err := second.archive.PointAt(t.Context(), after.Manifest, before.Manifest.Time)
		if keys["old"] || err != nil || found.Number != before.Manifest.Number {
			t.Errorf("after the takeover, the keys are %v, and the earlier point is %v, %v", keys, found, err)
		}

		first.Expect("CONFIG SET backup-url /archive", "+OK")
		first.expectCondition(rounds.Fenced)
		first.Expect("SET later 1", "+OK")
		first.Expect("TROUPE BACKUP TAKE-OVER "+first.ownerID(), "+OK")
		first.awaitKey("later")
		second.Match(takeOver, "nothing was changed")
		second.expectCondition(rounds.Fenced)
	})
}

// follow makes the node a standby, and waits until it has the given key.
func (f *fixture) follow(key string) {
	f.T.Helper()
	f.Match("TROUPE STANDBY START /archive REPLACE", "phase")
	f.eventually("the standby's key", func() bool { return f.Do("EXISTS "+key) == ":1" })
}

func (f *fixture) promote(options string) *standby.Promotion {
	return decode[standby.Promotion](f.T, f.Do("TROUPE STANDBY PROMOTE "+options))
}

// TestFailoverAndBack covers a drill, a promotion that fences an idle source, and the way back.
func TestFailoverAndBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &objectstoretest.Memory{}
		first := startSimulated(t, store)
		first.Expect("SET old 1", "+OK")
		first.awaitKey("old")
		first.Expect("CONFIG SET backup-interval 1h", "+OK")
		second := startSimulated(t, store)
		second.follow("old")
		second.Match("TROUPE BACKUP TAKE-OVER "+first.ownerID(), "is a standby")
		if p := second.promote("DRILL"); p.Fenced || p.Pending {
			t.Errorf("the drill returned %+v", p)
		}
		second.Expect("RENAME old drill", "+OK")
		second.expectCondition(rounds.Fenced)
		first.expectCondition(rounds.Running)

		second.follow("old")
		if p := second.promote(""); !p.Fenced || p.Incomplete != "" {
			t.Errorf("the promotion returned %+v", p)
		}
		second.Expect("SET new 1", "+OK")
		second.awaitKey("new")
		first.expectCondition(rounds.Fenced)
		first.Expect("GET old", `"1"`)
		for _, write := range []string{"DEL old", "FLUSHALL", "EVAL redis.call('SET','k',1) 0", "TROUPE IMPORT FILES"} {
			first.Match(write, "standby has been promoted")
		}

		first.follow("new")
		first.promote("")
		first.Expect("CONFIG SET backup-interval 2s", "+OK")
		first.Expect("SET last 1", "+OK")
		if _, keys := first.awaitKey("last"); len(keys) != 3 {
			t.Errorf("after the failback, the point has the keys %v", keys)
		}
		second.expectCondition(rounds.Fenced)
		second.Match("SET k 1", "^-READONLY")
		second.Expect("TROUPE BACKUP TAKE-OVER "+first.ownerID(), "+OK")
		second.Expect("SET k 1", "+OK")
	})
}

// TestPromotionIsRecordedLater covers a store that the standby cannot write to, and that the source then cannot reach.
func TestPromotionIsRecordedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		objects := &objectstoretest.Memory{}
		sourceStore, store := &faultyStore{Store: objects}, &faultyStore{Store: objects}
		source := startSimulated(t, sourceStore)
		source.Expect("SET k 1", "+OK")
		source.awaitKey("k")
		store.readOnly.Store(true)
		promoted := startSimulated(t, store)
		promoted.follow("k")
		if p := promoted.promote(""); p.Fenced || !p.Pending || p.NotFenced == "" {
			t.Errorf("the promotion returned %+v", p)
		}
		promoted.Expect("SET new 1", "+OK")
		source.expectCondition(rounds.Running)
		store.readOnly.Store(false)
		promoted.awaitKey("new")
		source.expectCondition(rounds.Fenced)

		sourceStore.down.Store(true)
		source.expectCondition(rounds.Fenced)
		source.Match("SET k 2", "^-READONLY")
		source.Expect("TROUPE BACKUP ALLOW-WRITES", "+OK")
		sourceStore.down.Store(false)
		source.expectCondition(rounds.Fenced)
		source.Expect("SET k 2", "+OK")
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
