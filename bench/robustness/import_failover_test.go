package robustness

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
)

var immediateSync = []string{"--repl-diskless-sync", "no", "--hz", "100"}

func startRedisReplica(t *testing.T, master string, args ...string) string {
	host, port, _ := net.SplitHostPort(master)
	addr := startRedis(t, append(args, "--replicaof", host, port)...).Addr
	awaitField(t, addr, "master_link_status", "up")
	return addr
}

// awaitReply repeats a command until its reply contains want.
func awaitReply(t *testing.T, addr, want string, args ...string) {
	t.Helper()
	c := dial(t, addr)
	eventuallySlow(t, fmt.Sprintf("%q in the reply to %q", want, args), func() bool {
		v, _ := c.Do(waitTimeout, args...)
		return strings.Contains(string(v.Text), want) || strings.Contains(v.Format(), want)
	})
}

// startRedisClusterPair starts a two-node Redis Cluster in which the first node serves slots 0 to last.
func startRedisClusterPair(
	t *testing.T, start func(testing.TB, ...string) *target.Server, last int,
) (addrs, ids [2]string) {
	for i := range addrs {
		addrs[i] = start(t, slices.Concat([]string{"--cluster-enabled", "yes"}, withDebug, immediateSync)...).Addr
		ids[i] = string(mustDoAt(t, addrs[i], "CLUSTER", "MYID").Text)
		mustDoAt(t, addrs[i], "CLUSTER", "SET-CONFIG-EPOCH", fmt.Sprint(i+1))
	}
	mustDoAt(t, addrs[0], "CLUSTER", "ADDSLOTSRANGE", "0", fmt.Sprint(last))
	if last < 16383 {
		mustDoAt(t, addrs[1], "CLUSTER", "ADDSLOTSRANGE", fmt.Sprint(last+1), "16383")
	}
	host, port, _ := net.SplitHostPort(addrs[1])
	bus := string(mustDoAt(t, addrs[1], "CONFIG", "GET", "cluster-port").Elems[1].Text)
	mustDoAt(t, addrs[0], "CLUSTER", "MEET", host, port, bus)
	for i, addr := range addrs {
		awaitReply(t, addr, ids[1-i], "CLUSTER", "NODES")
		awaitReply(t, addr, "cluster_state:ok", "CLUSTER", "INFO")
	}
	return addrs, ids
}

func TestSwitchRefusesSupersededMaster(t *testing.T) {
	t.Parallel()
	node, source := startNode(t).Addr, startRedis(t, immediateSync...).Addr
	replica := startRedisReplica(t, source)
	troupeImport(t, node, 0, "replicates every change", "redis://"+source)
	runLines(t, replica, "REPLICAOF NO ONE|SET new 1")
	troupeImport(t, node, 1, "its replica "+replica+" has been promoted", "switch")
	mustDoAt(t, replica, "SET", "new", "2")

	troupeImport(t, node, 0, "replicates every change", "redis://"+source, "--yes")
	troupeImport(t, node, 1, "its replica "+replica+" has been promoted", "switch")

	// Another node has never seen the replica, so only a Sentinel can reveal the failover. The Sentinel started below
	// behaves as if it had completed the failover, but an ACL rule stops it from demoting the old master.
	node = startNode(t).Addr
	troupeImport(t, node, 0, "replicates every change", "redis://"+source, "--yes")
	runLines(t, source, "ACL SETUSER default -slaveof -replicaof")
	host, port, _ := net.SplitHostPort(source)
	startSentinel(t, replica, fmt.Sprintf("sentinel known-replica m %s %s\n", host, port))
	awaitReply(t, source, "-pubsub", "CLIENT", "LIST")
	troupeImport(t, node, 1, "reports "+replica, "switch")
	mustDoAt(t, source, "SET", "open", "1")
	expectReply(t, node, "READONLY", "SET", "k", "1")
}

// A switch must not leave both sides refusing writes, and its advice must restore the source's own settings.
func TestSwitchNeedsAWritableCluster(t *testing.T) {
	t.Parallel()
	node, source := startNode(t).Addr, startRedis(t, immediateSync...).Addr
	mustDoAt(t, source, "CONFIG", "SET", "min-replicas-to-write", "1", "min-replicas-max-lag", "30")
	troupeImport(t, node, 0, "replicates every change", "redis://"+source)
	mustDoAt(t, node, "CONFIG", "SET", "min-replicas-to-write", "1")
	troupeImport(t, node, 1, "NOREPLICAS", "switch")
	expectReply(t, source, `"30"`, "CONFIG", "GET", "min-replicas-max-lag")

	mustDoAt(t, node, "CONFIG", "SET", "min-replicas-to-write", "0")
	troupeImport(t, node, 0, "CONFIG SET min-replicas-max-lag 30 and CONFIG SET min-replicas-to-write 1 on "+source,
		"switch")
}

func TestSwitchBlocksReplicas(t *testing.T) {
	t.Parallel()
	node, source := startNode(t).Addr, startRedis(t, immediateSync...).Addr
	replica, locked := startRedisReplica(t, source), startRedisReplica(t, source)
	mustDoAt(t, locked, "CONFIG", "SET", "requirepass", "other")
	startSentinel(t, source, "")
	awaitReply(t, source, "-pubsub", "CLIENT", "LIST")
	troupeImport(t, node, 0, "replicates every change", "redis://"+source)
	text := strings.Join(strings.Fields(troupeImport(t, node, 0, "before their master: "+locked+".", "switch")), " ")
	for _, part := range []string{"promoted: " + replica + ".", "Stop the Sentinels first", "lifts its write block"} {
		if !strings.Contains(text, part) {
			t.Errorf("the switch did not print %q:\n%s", part, text)
		}
	}
	mustDoAt(t, replica, "REPLICAOF", "NO", "ONE")
	expectReply(t, replica, "NOREPLICAS", "SET", "lost", "1")
}

func TestSwitchAndRedisClusterFailover(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for _, superseded := range []bool{false, true} {
		t.Run(fmt.Sprint("superseded=", superseded), func(t *testing.T) {
			t.Parallel()
			node := startNode(t).Addr
			addrs, ids := startRedisClusterPair(t, target.StartValkey, 16383)
			master, replica := addrs[0], addrs[1]
			mustDoAt(t, replica, "CLUSTER", "REPLICATE", ids[0])
			awaitField(t, replica, "master_link_status", "up")
			awaitReply(t, master, "slave "+ids[0], "CLUSTER", "NODES")
			troupeImport(t, node, 0, "replicates every change", "redis://"+master)
			if superseded {
				// The old master drops all cluster packets, so it does not learn of the failover.
				mustDoAt(t, master, "DEBUG", "DROP-CLUSTER-PACKET-FILTER", "-2")
				mustDoAt(t, replica, "CLUSTER", "FAILOVER", "TAKEOVER")
				troupeImport(t, node, 1, "its replica "+replica+" has been promoted", "switch")
				return
			}
			troupeImport(t, node, 0, "promoted: "+replica, "switch")
			mustDoAt(t, replica, "CLUSTER", "FAILOVER", "TAKEOVER")
			awaitReply(t, replica, "NOREPLICAS", "SET", "lost", "1")
		})
	}
}

func TestImportSurvivesAtomicSlotMigration(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for _, name := range []string{"Redis8.8", "Valkey9.1"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := startNode(t).Addr
			addrs, ids := startRedisClusterPair(t, migrationSources[name], 8000)
			mustDoAt(t, addrs[0], "SET", "b", "1") // The key is in slot 3300.
			troupeImport(t, node, 0, "replicates every change", "redis://"+addrs[0])
			if name == "Redis8.8" {
				runLines(t, addrs[1], "CLUSTER MIGRATION IMPORT 3300 3300")
			} else {
				// Hold the migration until the import has requested two more snapshots, so that at least one snapshot
				// is taken mid-migration.
				runLines(t, addrs[0], "DEBUG SLOTMIGRATION PREVENT-PAUSE 1|"+
					"CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE "+ids[1])
				eventuallySlow(t, "more snapshots", func() bool {
					n, _ := strconv.Atoi(infoField(t, addrs[1], "sync_full"))
					return n >= 3
				})
				runLines(t, addrs[0], "DEBUG SLOTMIGRATION PREVENT-PAUSE 0")
			}
			awaitReply(t, addrs[1], "OK", "SET", "{b}2", "moved")
			awaitReply(t, node, "moved", "GET", "{b}2")
			awaitSync(t, node, 2)
			expectReply(t, node, `"1"`, "GET", "b")
		})
	}
}

func TestImportHashWithoutFieldExpiry(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"Redis8.8", "Valkey9.1"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, node := t.TempDir(), startNode(t).Addr
			source := migrationSources[name](t, append([]string{"--dir", dir}, immediateSync...)...).Addr
			keys := []string{"small", "large", "read"}
			for _, key := range keys {
				runLines(t, source, "HSET "+key+" a 1 7 8 9 0")
			}
			runLines(t, source, "HSET large long "+strings.Repeat("x", 100)+"|HGETEX read PERSIST FIELDS 1 a|"+
				"HEXPIRE small 9000 FIELDS 1 a|HPERSIST small FIELDS 1 a|"+
				"HEXPIRE large 9000 FIELDS 1 a|HPERSIST large FIELDS 1 a|SAVE")
			compare := func(label string) {
				for _, key := range keys {
					read := []string{"HMGET", key, "a", "7", "9", "long"}
					if got, want :=
						mustDoAt(t, node, read...).Format(), mustDoAt(t, source, read...).Format(); got != want {
						t.Errorf("%s: %s is %s, want %s", label, key, got, want)
					}
				}
			}
			for _, key := range keys {
				mustDoAt(t, node, "RESTORE", key, "0", string(mustDoAt(t, source, "DUMP", key).Text))
			}
			compare("RESTORE")
			troupeImport(t, node, 0, "Imported", filepath.Join(dir, "dump.rdb"), "--yes")
			compare("RDB file")
			troupeImport(t, node, 0, "replicates every change", "redis://"+source, "--yes")
			runLines(t, source, "HGETEX small PERSIST FIELDS 1 a|HPERSIST large FIELDS 1 a|SET done yes")
			awaitReply(t, node, "yes", "GET", "done")
			compare("live import")
		})
	}
}

func TestImportExplainsNewerCommands(t *testing.T) {
	t.Parallel()
	node := target.Start(t, target.Options{}).Addr // Bypass startNode, because the node is expected to log errors.
	// A renamed command is replicated under its new name, as if it came from a later release.
	source := target.StartRedis8(t, append([]string{"--rename-command", "INCR", "FUTURE",
		"--rename-command", "DECR", "TROUPE"}, immediateSync...)...).Addr
	for line, want := range map[string]string{
		"FUTURE n":      `"FUTURE", which Troupe does not support: change the source's clients`,
		"TROUPE STATUS": `"TROUPE", which is not a write command`,
	} {
		troupeImport(t, node, 0, "replicates every change", "redis://"+source, "--yes")
		runLines(t, source, line)
		eventuallySlow(t, "the import to fail", func() bool { return importStatus(t, node).Phase == phases.Failed })
		troupeImport(t, node, 1, want, "status")
		troupeImport(t, node, 1, "cannot be resumed", "stop")
		troupeImport(t, node, 0, "accepts writes", "stop", "--yes")
	}
}

func TestImportWarnsOfUninspectedReplica(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	node, source := startNode(t).Addr, startRedis(t).Addr
	replica := startRedisReplica(t, source)
	want := "user exists on them: " + replica
	troupeImport(t, node, 0, want, restrictSource(t, "EA", source))
	restrictSource(t, "EA", replica)
	if out := troupeImport(t, node, 0, "are equal", "check"); strings.Contains(out, replica) {
		t.Errorf("the warning remains:\n%s", out)
	}
	runLines(t, replica, "ACL SETUSER importer -info|REPLICAOF NO ONE|SET new 1")
	troupeImport(t, node, 0, want, "switch")
}

func TestNodeRemembersPromotedReplica(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	node, source := startNode(t).Addr, startRedis(t, immediateSync...).Addr
	replica := startRedisReplica(t, source)
	url, want := restrictSource(t, "EA", source, replica), "its replica "+replica+" has been promoted"
	troupeImport(t, node, 0, "are equal", url)
	runLines(t, replica, "REPLICAOF NO ONE|SET new 1")
	for range 2 {
		troupeImport(t, node, 1, want, url, "--yes")
		troupeImport(t, node, 1, want, "switch")
		troupeImport(t, node, 0, "accepts writes", "stop", "--yes")
	}
	troupeImport(t, node, 0, "are equal", restrictSource(t, "EA", replica), "--yes")
	troupeImport(t, node, 0, "Switched", "switch")
	expectReply(t, node, "1", "EXISTS", "new")
}
