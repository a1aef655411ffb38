package robustness

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

var (
	migrationSeed = flag.Uint64("migration.seed", 0,
		"seed of the first round of TestMigration (0 picks one at random)")
	migrationRounds = flag.Int("migration.rounds", 1, "number of rounds of TestMigration per source")
	migrationServer = flag.String("migration.server", "",
		"path of a Redis or Valkey server with which to run the migration tests, instead of the usual three")
)

var migrationSources = map[string]startFunc{
	"Redis7.0": target.StartRedis, "Redis8.8": target.StartRedis8, "Valkey9.1": target.StartValkey,
}

// startFunc starts a Redis or Valkey server with the given flags.
type startFunc = func(testing.TB, ...string) *target.Server

// withEachServer runs a parallel subtest for each of migrationSources, or for -migration.server.
func withEachServer(t *testing.T, test func(t *testing.T, start startFunc)) {
	t.Parallel()
	servers := migrationSources
	if *migrationServer != "" {
		servers = map[string]startFunc{"Other": func(t testing.TB, args ...string) *target.Server {
			return target.StartServer(t, *migrationServer, args...)
		}}
	}
	for name, start := range servers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start)
		})
	}
}

// TestMigration generates values of every type that a server has, and runs every write command on them. It transfers
// them to a node by every supported method, and compares them through a client. The server and the node each use random
// encoding limits.
func TestMigration(t *testing.T) {
	slowtest.BeforeMerge(t)
	withEachServer(t, func(t *testing.T, start startFunc) {
		m := migration{T: t, dir: t.TempDir(), node: startNode(t).Addr}
		m.source = start(t, "--dir", m.dir, "--repl-diskless-sync-delay", "0").Addr
		r := releaseAt(t, m.source)
		m.eachRound(func(f feature) bool { return r.has(f) && !f.unreplicated }, func() {
			mustDoAt(t, m.source, "FLUSHALL")
			m.chooseLimits(m.source, slices.Concat(encodingLimits, sourceLimits))
			m.write(dial(t, m.source), m.random.values())
			m.viaRDBFile()
			m.chooseLimits(m.node, encodingLimits)
			m.viaDump()
			m.viaLiveImport()
		})
	})
}

// TestMigrationBack moves a node's data to a server, as a backup and by replication. It runs every write command whose
// result the server can store, including the commands that the server does not know.
func TestMigrationBack(t *testing.T) {
	slowtest.Nightly(t)
	withEachServer(t, func(t *testing.T, start startFunc) {
		m := migration{T: t, node: startNode(t).Addr}
		downstream := start(t, "--propagation-error-behavior", "panic").Addr
		r := releaseAt(t, downstream)
		m.eachRound(func(f feature) bool { return !f.newData || r.has(f) }, func() {
			mustDoAt(t, m.node, "FLUSHALL")
			m.chooseLimits(m.node, encodingLimits)
			m.write(dial(t, m.node), m.random.values())
			want := readAll(t, m.node, serialized)
			m.expect("backup", m.loadBackup(start, r), serialized, want)

			m.chooseLimits(downstream, slices.Concat(encodingLimits, sourceLimits))
			replicate(t, downstream, m.node)
			m.expect("full sync", downstream, serialized, want)
			id, writer := infoField(t, downstream, "master_replid"), dial(t, m.node)
			for range 3 {
				m.write(writer, m.random.writes())
			}
			if got := mustDoAt(t, m.node, "WAIT", "1", "0"); string(got.Text) != "1" {
				t.Fatalf("WAIT returned %s", got.Format())
			}
			m.expect("replication", downstream, replicated, readAll(t, m.node, replicated))
			if infoField(t, downstream, "master_replid") != id {
				t.Error("the downstream server needed another full sync")
			}
			mustDoAt(t, downstream, "REPLICAOF", "NO", "ONE")
		})
	})
}

// A migration holds the state of one TestMigration run, including the addresses of the source server and the Troupe
// node.
type migration struct {
	*testing.T
	source, node string
	dir          string // the source's data directory
	random       generator
}

// eachRound calls round once for each of -migration.rounds seeds. Before each call, it reseeds m.random and limits it
// to the commands of the features for which use returns true.
func (m *migration) eachRound(use func(feature) bool, round func()) {
	first := cmp.Or(*migrationSeed, rand.Uint64N(1<<40))
	for seed := first; seed < first+uint64(*migrationRounds) && !m.Failed(); seed++ {
		m.Logf("-migration.seed %d", seed)
		m.random = generator{rand.New(rand.NewPCG(seed, 0)), featuresWhere(use)}
		round()
	}
}

// loadBackup backs up the node and starts a server of release r from that backup. It returns the server's address.
func (m *migration) loadBackup(start startFunc, r release) string {
	dir := m.TempDir()
	host, port, _ := net.SplitHostPort(m.node)
	p := launch(m.T, nil, "backup", filepath.Join(dir, "dump.rdb"), "--host", host, "--port", port,
		fmt.Sprint("--valkey=", r.isValkey))
	if code := p.exitCode(m.T); code != 0 {
		m.Fatalf("troupe backup exited with %d:\n%s", code, p.stderr.String())
	}
	addr := start(m.T, "--dir", dir, "--dbfilename", "dump.rdb").Addr
	awaitField(m.T, addr, "loading", "0")
	return addr
}

func (m *migration) chooseLimits(addr string, limits [][]string) {
	var commands [][]string
	for _, l := range limits {
		commands = append(commands, []string{"CONFIG", "SET", l[0], oneOf(m.random, l[1:]...)})
	}
	replies, err := pipeline(dial(m, addr), commands...)
	if err != nil {
		m.Fatal(err)
	}
	for i, v := range replies[:len(encodingLimits)] {
		if v.Kind == client.Error {
			m.Fatalf("%q: %s", commands[i], v.Text)
		}
	}
}

// malformed lists the starts of the errors that mean that a template is wrong.
var malformed = []string{"ERR syntax", "ERR unknown", "ERR wrong number", "ERR Error compiling", "ERR Invalid"}

// write sends random commands. They may fail because of the data, but not because they are malformed.
func (m *migration) write(c *client.Conn, commands [][]string) {
	replies, err := pipeline(c, commands...)
	if err != nil {
		m.Error(err)
	}
	for i, v := range replies {
		for _, text := range malformed {
			if v.Kind == client.Error && strings.HasPrefix(string(v.Text), text) {
				m.Errorf("%.80q: %s", commands[i], v.Text)
			}
		}
	}
}

// expect checks that the keys on the server at addr match want, which is a result of readAll.
func (m *migration) expect(label, addr string, f fidelity, want map[string]string) {
	m.Helper()
	expectEntries(m.T, label, readAll(m.T, addr, f), want)
}

// expectEntries compares two results of readAll.
func expectEntries(t *testing.T, label string, got, want map[string]string) {
	t.Helper()
	for key, value := range want {
		a, b := strings.Split(value, "\n"), strings.Split(got[key], "\n")
		same := 0
		for same < min(len(a), len(b)) && a[same] == b[same] {
			same++
		}
		if value != got[key] {
			t.Errorf("%s: %s differs at line %d:\n got %.200s\nwant %.200s", label, key, same,
				strings.Join(b[same:], " | "), strings.Join(a[same:], " | "))
		}
	}
	if len(got) != len(want) || len(want) <= 1 {
		t.Errorf("%s: got %d keys, want %d", label, len(got), len(want))
	}
}

func (m *migration) viaRDBFile() {
	m.chooseLimits(m.node, encodingLimits)
	mustDoAt(m, m.source, "SAVE")
	troupeImport(m.T, m.node, 0, "Imported", filepath.Join(m.dir, "dump.rdb"), "--yes")
	m.expect("RDB file", m.node, serialized, readAll(m.T, m.source, serialized))
}

// viaDump copies every key to the node and back with DUMP and RESTORE.
func (m *migration) viaDump() {
	want, isValkey := readAll(m.T, m.source, serialized), releaseAt(m.T, m.source).isValkey
	mustDoAt(m, m.node, "FLUSHALL")
	for _, direction := range [][2]string{{m.source, m.node}, {m.node, m.source}} {
		from, to := dial(m, direction[0]), dial(m, direction[1])
		for key, value := range want {
			if key == librariesKey {
				continue
			}
			// Valkey must refuse expiring fields in the format of Redis. It then keeps its own copy of the key.
			wantReply := "OK"
			if isValkey && direction[1] == m.source && strings.Contains(value, "\n"+fieldExpiryLine) {
				wantReply = "ERR DUMP payload version or checksum are wrong"
			}
			if got := m.restore(from, to, key); got != wantReply {
				m.Errorf("RESTORE of %s at %s returned %q, want %q", key, direction[1], got, wantReply)
			}
		}
		m.expect("DUMP at "+direction[0], direction[1], serialized, want)
	}
}

// restore copies a key, named as in a result of readAll, and returns the reply to RESTORE.
func (m *migration) restore(from, to *client.Conn, key string) string {
	name, db, _ := strings.Cut(key, " in database ")
	v, err := pipeline(from, []string{"SELECT", db}, []string{"DUMP", name}, []string{"PEXPIRETIME", name})
	if err != nil {
		m.Fatal(err)
	}
	expiry, _ := strconv.ParseInt(string(v[2].Text), 10, 64)
	if v, err = pipeline(to, []string{"SELECT", db},
		[]string{"RESTORE", name, fmt.Sprint(max(expiry, 0)), string(v[1].Text), "ABSTTL", "REPLACE"}); err != nil {
		m.Fatal(err)
	}
	return string(v[1].Text)
}

// viaLiveImport imports the source while it is receiving writes.
func (m *migration) viaLiveImport() {
	m.chooseLimits(m.node, encodingLimits)
	writer, stop := dial(m, m.source), m.startWriter()
	defer stop()
	troupeImport(m.T, m.node, 0, "replicates every change", "redis://"+m.source, "--yes")
	troupeImport(m.T, m.node, 0, "are equal", "check")
	stop()
	for range 3 {
		m.write(writer, m.random.writes())
	}
	troupeImport(m.T, m.node, 0, "Writes were paused", "switch")
	mustDoAt(m, m.source, "CONFIG", "SET", "min-replicas-to-write", "0")
	m.expect("live import", m.node, replicated, readAll(m.T, m.source, replicated))
}

// startWriter sends random writes to the source until stop is called.
func (m *migration) startWriter() (stop func()) {
	writer, background := dial(m, m.source), m.random.fork()
	var stopped atomic.Bool
	var writing sync.WaitGroup
	writing.Go(func() {
		for !stopped.Load() {
			for commands := background.writes(); len(commands) > 0 &&
				!stopped.Load(); time.Sleep(5 * time.Millisecond) {
				n := 1
				if commands[0][0] == "MULTI" {
					n += slices.IndexFunc(commands, func(c []string) bool { return c[0] == "EXEC" })
				}
				m.write(writer, commands[:n])
				commands = commands[n:]
			}
		}
	})
	return func() {
		stopped.Store(true)
		writing.Wait()
	}
}
