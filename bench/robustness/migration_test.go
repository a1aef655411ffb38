package robustness

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/client"
)

var (
	migrationSeed = flag.Uint64("migration.seed", 0,
		"seed of the first round of TestMigration (0 picks one at random)")
	migrationRounds = flag.Int("migration.rounds", 1, "number of rounds of TestMigration per source")
)

var migrationSources = map[string]func(testing.TB, ...string) *target.Server{
	"Redis7.0": target.StartRedis, "Redis8.8": target.StartRedis8, "Valkey9.1": target.StartValkey,
}

// TestMigration generates values of every Redis 7.0 type, transfers them to a node by every supported method, and
// compares them through a client. The source and the node each use random encoding limits.
func TestMigration(t *testing.T) {
	t.Parallel()
	first := *migrationSeed
	if first == 0 {
		first = rand.Uint64N(1 << 40)
	}
	for name, start := range migrationSources {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := migration{T: t, dir: t.TempDir()}
			m.source = start(t, "--dir", m.dir, "--repl-diskless-sync-delay", "0", "--appendfsync", "no").Addr
			m.node = startNode(t).Addr
			for seed := first; seed < first+uint64(*migrationRounds) && !t.Failed(); seed++ {
				t.Logf("-migration.seed %d", seed)
				m.random = generator{rand.New(rand.NewPCG(seed, 0))}
				mustDoAt(t, m.source, "FLUSHALL")
				m.chooseLimits(m.source, slices.Concat(encodingLimits, sourceLimits))
				m.write(dial(t, m.source), m.random.values())
				m.viaRDBFile()
				m.viaDump()
				m.viaLiveImportAndAOF()
			}
		})
	}
}

// A migration holds the state of one TestMigration run, including the addresses of the source server and the Troupe
// node.
type migration struct {
	*testing.T
	source, node string
	dir          string // the source's data directory
	random       generator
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

// write sends random commands. They may fail because of the data, but not because they are malformed.
func (m *migration) write(c *client.Conn, commands [][]string) {
	replies, err := pipeline(c, commands...)
	if err != nil {
		m.Error(err)
	}
	for i, v := range replies {
		for _, text := range []string{"ERR syntax", "ERR unknown", "ERR wrong number", "ERR Error compiling"} {
			if v.Kind == client.Error && strings.HasPrefix(string(v.Text), text) {
				m.Errorf("%.80q: %s", commands[i], v.Text)
			}
		}
	}
}

// expect checks that the keys on the server at addr match want, which is a result of readAll.
func (m *migration) expect(label, addr string, f fidelity, want map[string]string) {
	m.Helper()
	got := readAll(m.T, addr, f)
	for key, value := range want {
		a, b := strings.Split(value, "\n"), strings.Split(got[key], "\n")
		same := 0
		for same < min(len(a), len(b)) && a[same] == b[same] {
			same++
		}
		if value != got[key] {
			m.Errorf("%s: %s differs at line %d:\n got %.200s\nwant %.200s", label, key, same,
				strings.Join(b[same:], " | "), strings.Join(a[same:], " | "))
		}
	}
	if len(got) != len(want) || len(want) == 0 {
		m.Errorf("%s: got %d keys, want %d", label, len(got), len(want))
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
	m.chooseLimits(m.node, encodingLimits)
	want := readAll(m.T, m.source, serialized)
	for _, direction := range [][2]string{{m.source, m.node}, {m.node, m.source}} {
		mustDoAt(m, direction[1], "FLUSHALL")
		from, restores := dial(m, direction[0]), [][]string(nil)
		for key := range want {
			name, db, _ := strings.Cut(key, " in database ")
			v, err := pipeline(from, []string{"SELECT", db}, []string{"DUMP", name}, []string{"PEXPIRETIME", name})
			if err != nil {
				m.Fatal(err)
			}
			expiry, _ := strconv.ParseInt(string(v[2].Text), 10, 64)
			restores = append(restores, []string{"SELECT", db},
				[]string{"RESTORE", name, fmt.Sprint(max(expiry, 0)), string(v[1].Text), "ABSTTL"})
		}
		m.write(dial(m, direction[1]), restores)
		m.expect("DUMP at "+direction[0], direction[1], serialized, want)
	}
}

// viaLiveImportAndAOF imports the source while it is receiving writes, and then imports the resulting AOF.
func (m *migration) viaLiveImportAndAOF() {
	m.chooseLimits(m.node, encodingLimits)
	mustDoAt(m, m.source, "CONFIG", "SET", "appendonly", "yes")
	eventuallySlow(m.T, "an AOF", func() bool {
		info := string(mustDoAt(m, m.source, "INFO", "persistence").Text)
		return strings.Contains(info, "aof_rewrite_in_progress:0") && strings.Contains(info, "aof_rewrite_scheduled:0")
	})
	writer, background := dial(m, m.source), generator{rand.New(rand.NewPCG(m.random.Uint64(), 0))}
	var stopped atomic.Bool
	var writing sync.WaitGroup
	stop := func() {
		stopped.Store(true)
		writing.Wait()
	}
	defer stop()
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
	troupeImport(m.T, m.node, 0, "replicates every change", "redis://"+m.source, "--yes")
	troupeImport(m.T, m.node, 0, "are equal", "check")
	stop()
	for range 3 {
		m.write(writer, m.random.writes())
	}
	mustDoAt(m, m.source, "CONFIG", "SET", "appendonly", "no")
	troupeImport(m.T, m.node, 0, "Writes were paused", "switch")
	mustDoAt(m, m.source, "CONFIG", "SET", "min-replicas-to-write", "0")
	m.expect("live import", m.node, replicated, readAll(m.T, m.source, replicated))

	m.chooseLimits(m.node, encodingLimits)
	troupeImport(m.T, m.node, 0, "Imported", filepath.Join(m.dir, "appendonlydir"), "--yes")
	m.expect("AOF", m.node, rewritten, readAll(m.T, m.source, rewritten))
}
