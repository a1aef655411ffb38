package backup_test

import (
	"encoding/binary"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/sequences"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/gateway/backup/standby"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/types/vectorset"
)

func TestMain(m *testing.M) {
	slowtest.RaiseParallelism(4) // The tests mostly wait for the next poll.
	m.Run()
}

var commandRounds = flag.Uint64("rounds", 4, "how many times TestEveryCommand compares the standby with its source")

// TestEveryCommand sends random commands of all kinds to both clusters. The standby must refuse the writes, must not
// change with the reads, and must end up with the exact bytes of the source.
func TestEveryCommand(t *testing.T) {
	f := newStandbyFixture(t)
	grammar := must(sequences.ReadGrammar(f.sourceNode.Addr().String()))
	grammar = slices.DeleteFunc(grammar, func(c sequences.Command) bool { // These may wait for a long time.
		return slices.ContainsFunc(c.Args, func(a sequences.Arg) bool { return a.Name == "timeout" })
	})
	f.source.Expect("RPUSH list a b c", ":3")
	payloads := []string{must(strconv.Unquote(f.source.Do("DUMP list")))}
	run := func(seed uint64, clients ...*servertest.Client) {
		seq := sequences.Generate(grammar, payloads, seed, 200, 1)
		for _, setting := range seq.Setup {
			f.source.Expect("CONFIG SET "+setting[0]+" "+setting[1], "+OK")
		}
		for _, call := range seq.Calls {
			for _, line := range call.Lines() {
				for _, c := range clients {
					c.SendArgs(line...)
					c.Read()
				}
			}
		}
	}
	run(1000, f.source)
	f.start()
	between := []string{"SWAPDB 0 1", "SELECT 1", "FLUSHDB", "SWAPDB 2 0", "SELECT 0", "PING", "FLUSHALL"}
	for round := range *commandRounds {
		for i := range uint64(6) {
			f.source.Do(between[(6*round+i)%uint64(len(between))])
			run(25*round+i, f.source, f.standby)
		}
		f.catchUp()
	}
	last := f.archived()
	if p := f.promote(""); !p.Point.Equal(last.Time) || p.Incomplete != "" {
		t.Errorf("promotion = %+v, want the point %v", p, last.Time)
	}
	f.standby.Expect("SET new 1", "+OK")
}

func TestStartIsRefused(t *testing.T) {
	f := newStandbyFixture(t)
	f.standby.Expect("ACL SETUSER reader on nopass +@all -acl %R~* ~app:* (~* +strlen)", "+OK")
	reader := servertest.Dial(t, f.node)
	reader.Expect("AUTH reader x", "+OK")
	for _, action := range []string{"START /archive", "PROMOTE", "RESET"} {
		reader.Match("TROUPE STANDBY "+action, "^-NOPERM .* write all keys")
	}
	reader.Match("TROUPE STANDBY COMPARE", "^-NOPERM")
	f.standby.Match("TROUPE STANDBY PROMOTE", "not a standby")
	f.store.down.Store(true)
	f.standby.Match("TROUPE STANDBY START /archive", "cannot read the archive")
	f.store.down.Store(false)
	f.standby.Expect("SELECT 9", "+OK")
	f.standby.Expect("SET k v", "+OK")
	f.standby.Match("TROUPE STANDBY START /archive", "has keys")
	f.standby.Expect("TROUPE STANDBY STATUS", `"null"`)
	f.standby.Expect("DEL k", ":1")

	if err := f.sourceNode.Archiver.TakePoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.source.Match("TROUPE STANDBY START /archive", "itself writes the archive")
}

// TestClientsOfStandby checks what clients may do, and that they learn of the changes.
func TestClientsOfStandby(t *testing.T) {
	f := newStandbyFixture(t)
	loadLibrary := func(result string) {
		f.source.SendArgs("FUNCTION", "LOAD", "REPLACE", "#!lua name=lib\nredis.register_function{function_name='f', "+
			"callback=function() return "+result+" end, flags={'no-writes'}}")
		f.source.Read()
	}
	loadLibrary("1")
	f.source.Expect("DEBUG SET-ACTIVE-EXPIRE 0", "+OK")
	f.source.Expect("SET expired v PX 1", "+OK")
	f.source.Expect("PFADD sketch a b c", ":1")
	f.source.SendArgs("SET", "copied", must(strconv.Unquote(f.source.Do("GET sketch"))))
	f.source.Read()
	f.standby.Expect("CONFIG SET replica-read-only no", "+OK")
	f.start()
	f.standby.Expect("FCALL f 0", ":1")
	f.standby.Expect("GET expired", "nil")
	f.standby.Expect("PFCOUNT sketch", ":3")
	f.standby.Expect("PFCOUNT copied", ":3")
	for _, write := range []string{"SET k v", "FLUSHALL", "FUNCTION FLUSH", "EVAL redis.call('SET','k',1) 0"} {
		f.standby.Match(write, "READONLY")
	}
	for _, request := range []string{"REPLICAOF NO ONE", "REPLICAOF 127.0.0.1 1", "TROUPE IMPORT FILES"} {
		f.standby.Match(request, "is a standby")
	}

	blocked, watching, caching := servertest.Dial(t, f.node), servertest.Dial(t, f.node), servertest.Dial(t, f.node)
	blocked.Send("XREAD BLOCK 0 STREAMS events 0")
	watching.Expect("WATCH mark", "+OK")
	caching.Do("HELLO 3")
	caching.Expect("CLIENT TRACKING ON", "+OK")
	caching.Do("GET mark")
	f.source.Expect("XADD events 1-1 f v", `"1-1"`)
	loadLibrary("2")
	f.catchUp()
	f.standby.Expect("FCALL f 0", ":2")
	if got := blocked.Read() + caching.Read(); got != `[["events" [["1-1" ["f" "v"]]]]]["invalidate" ["mark"]]` {
		t.Errorf("the blocked and the caching client got %s", got)
	}
	watching.Expect("MULTI", "+OK")
	watching.Expect("EXEC", "nil")
	f.source.Expect("FLUSHALL", "+OK")
	f.catchUp()
	if got := caching.Read(); got != `["invalidate" nil]` {
		t.Errorf("after a flush, the caching client got %s", got)
	}
}

func TestStandbyHasIndexes(t *testing.T) {
	f := newStandbyFixture(t)
	expect := func(names, matches string) {
		t.Helper()
		f.catchUp()
		f.standby.Expect("FT._LIST", names)
		f.standby.Expect("FT.SEARCH idx * NOCONTENT TIMEOUT 0", matches)
	}
	write := func(lines ...string) {
		for _, line := range lines {
			f.source.Expect(line, "+OK")
		}
	}
	f.standby.Expect("FT.CREATE own SCHEMA n NUMERIC", "+OK")
	write("FT.CREATE idx SCHEMA n NUMERIC", "FT.CREATE old PREFIX 1 a SCHEMA n NUMERIC", "HMSET a n 1")
	f.start()
	expect("[+idx +old]", `[:1 "a"]`)
	f.standby.Match("FT.DROPINDEX idx", "READONLY")
	write("FT.DROPINDEX old DD", "HMSET b n 1", "FT.CREATE new SCHEMA n NUMERIC")
	write("FT.ALIASADD alias new", "FT.ALTER alias SCHEMA ADD t TEXT", "FT.SYNUPDATE new g oak elm", "HMSET b t oak")
	f.source.Expect("FT.DICTADD d word", ":1")
	f.source.Expect("FT.SUGADD s word 1", ":1")
	expect("[+idx +new]", `[:1 "b"]`)
	f.standby.Expect("FT.SEARCH alias elm NOCONTENT TIMEOUT 0", `[:1 "b"]`)
	f.standby.Expect("FT.DICTDUMP d", `["word"]`)
	f.standby.Expect("FT.SUGGET s w", `["word"]`)
	write("FLUSHALL", "HMSET c n 1", "FT.CREATE idx SCHEMA n TAG")
	expect("[+idx]", `[:1 "c"]`)
	f.archived()
	f.promote("")
	f.standby.Expect("HSET d n 1", ":1")
	f.standby.Expect("FT.SEARCH idx @n:{1} NOCONTENT TIMEOUT 0", `[:2 "c" "d"]`)
}

// TestPromoteAppliesRemainingPoints promotes a standby that has fallen behind.
func TestPromoteAppliesRemainingPoints(t *testing.T) {
	f := newStandbyFixture(t)
	f.start()
	f.store.down.Store(true)
	f.awaitProblem(stats.StandbyFollowing, errUnreachable.Error())
	f.source.Expect("RPUSH once a", ":1")
	f.archived()
	last := f.appendManifest(func(m *archive.Manifest) {
		list := keyspace.Entry{Name: []byte("{f}")}
		f.setChanges(m, keyspace.AppendItem(list.AppendMore(nil, keyspace.List, 1), nil))
	})
	f.store.down.Store(false)
	if p := f.promote(""); !p.Point.Equal(last.Time) || p.Incomplete != "" {
		t.Errorf("promotion = %+v, want the point %v", p, last.Time)
	}
	if err := compare(f.restore(last), keysOf(f.node)); err != nil {
		t.Error(err)
	}
	f.standby.Expect("RPUSH once b", ":2")
	f.standby.Match("TROUPE STANDBY START /archive", "has keys")
}

func TestPromoteWithoutStore(t *testing.T) {
	slowtest.BeforeMerge(t)
	f := newStandbyFixture(t)
	f.start()
	f.store.down.Store(true)
	f.awaitProblem(stats.StandbyFollowing, errUnreachable.Error())
	served := f.status().Point
	f.mark()
	if p := f.promote(""); !p.Point.Equal(served) || !strings.Contains(p.Incomplete, errUnreachable.Error()) {
		t.Errorf("promotion = %+v, want the point %v", p, served)
	}
	f.standby.Expect("INCR mark", ":2")
	if states := decode[standby.States](t, f.standby.Do("TROUPE STANDBY COMPARE")); len(states.Source.Users) == 0 {
		t.Error("the source's users were lost with the store")
	}
}

func TestWhileLoading(t *testing.T) {
	f := newStandbyFixture(t)
	f.store.basesDown.Store(true)
	f.standby.Do("TROUPE STANDBY START /archive")
	f.awaitProblem(stats.StandbyLoading, errUnreachable.Error())
	f.standby.Match("GET k", "^-LOADING")
	f.standby.Match("DBSIZE", "^-LOADING")
	f.standby.Match("TROUPE STANDBY PROMOTE FORCE", "is loading")
	f.standby.Expect("TROUPE STANDBY RESET", `"null"`)
	f.standby.Expect("SET k v", "+OK")
	f.standby.Expect("DEL k", ":1")
	f.store.basesDown.Store(false)
	f.start()
}

// TestReloadAfterGap verifies that the old point is served until the new one has been downloaded.
func TestReloadAfterGap(t *testing.T) {
	f := newStandbyFixture(t)
	f.start()
	f.store.basesDown.Store(true)
	f.source.Expect("CONFIG SET backup-backlog-size 1mb", "+OK")
	f.source.Expect("SET large "+strings.Repeat("x", 3_000_000), "+OK")
	f.awaitProblem(stats.StandbyFollowing, "gap, and the standby cannot reload: read bases")
	f.standby.Expect("GET mark", `"1"`)
	f.standby.Match("TROUPE STANDBY PROMOTE", "must first reload")
	f.store.basesDown.Store(false)
	f.expectedLoads++
	f.catchUp()
}

func TestReloadAfterLargePoint(t *testing.T) {
	slowtest.Skip(t)
	f := newStandbyFixture(t)
	f.start()
	f.archived()
	f.appendManifest(func(m *archive.Manifest) {
		var ops []byte
		for range 65 {
			ops = (&keyspace.Entry{Name: []byte("{f}")}).AppendString(ops, make([]byte, 1<<20))
		}
		f.setChanges(m, ops)
	})
	f.await(func() error {
		if got, loads := f.standby.Do("STRLEN {f}"), f.store.loads.Load(); got != ":1048576" || loads != 2 {
			return fmt.Errorf("the length is %s after %d downloads", got, loads)
		}
		return nil
	})
}

// TestStops verifies that a standby keeps its point if the source may have lost data, until it is told what to do.
func TestStops(t *testing.T) {
	for problem, edit := range map[string]func(*archive.Manifest){
		"lost data":       func(m *archive.Manifest) { m.Ranges[2].LostBefore++ },
		"has lost":        func(m *archive.Manifest) { m.LastLoss++ },
		"another cluster": func(m *archive.Manifest) { m.Owner.Origin, m.OwnedSince = "other", m.Number },
	} {
		t.Run(problem, func(t *testing.T) {
			f := newStandbyFixture(t)
			f.start()
			last := f.archived()
			f.appendManifest(edit)
			f.appendManifest(func(m *archive.Manifest) {
				f.setChanges(m, (&keyspace.Entry{Name: []byte("{f}")}).AppendInt(nil, 7))
			})
			f.awaitProblem(stats.StandbyStopped, problem)
			f.standby.Expect("MGET mark {f}", `["1" nil]`)
			if problem != "another cluster" {
				if p := f.promote(""); !p.Point.Equal(last.Time) || !strings.Contains(p.Incomplete, problem) {
					t.Errorf("promotion = %+v, want the point %v", p, last.Time)
				}
				return
			}
			f.standby.Do("TROUPE STANDBY START /archive")
			f.await(func() error {
				if got := f.standby.Do("GET {f}"); got != `"7"` {
					return fmt.Errorf("the new key is %s", got)
				}
				return nil
			})
		})
	}
}

// TestForgedPoint verifies that a point with valid checksums and invalid operations changes nothing.
func TestForgedPoint(t *testing.T) {
	e := &keyspace.Entry{Name: []byte("{f}")}
	// sparseSet returns a vector set with two dimensions, whose elements are on the given number of pages of IDs.
	sparseSet := func(pages uint32) []byte {
		header := []byte{0, 0, 0, 0, 2, 0, 0, 0, 16, 0, 0, 0, 0, 0, 0, 0, 0}
		ops := keyspace.AppendElement(e.AppendLarge(nil, vectorset.Kind, 0), nil, header)
		for page := range pages {
			id := binary.BigEndian.AppendUint32(nil, page<<10|1023)
			ops = keyspace.AppendElement(ops, id, append(make([]byte, 17), id...))
		}
		return ops
	}
	for name, c := range map[string]struct {
		ops     []byte
		problem string
	}{
		"invalid value":      {e.AppendPacked(e.AppendInt(nil, 1), keyspace.Hash, []byte("junk")), "is corrupt"},
		"inconsistent value": {sparseSet(1), "do not fit together"},
		"value that expands": {sparseSet(20_000), "not enough memory"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newStandbyFixture(t)
			f.start()
			f.standby.Expect("CONFIG SET maxmemory 64mb", "+OK")
			last := f.archived()
			f.appendManifest(func(m *archive.Manifest) { f.setChanges(m, c.ops) })
			f.awaitProblem(stats.StandbyFollowing, c.problem)
			if p := f.promote("FORCE"); !p.Point.Equal(last.Time) {
				t.Errorf("promotion = %+v, want the point %v", p, last.Time)
			}
			if err := compare(f.restore(last), keysOf(f.node)); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestWaitsForMemory(t *testing.T) {
	f := newStandbyFixture(t)
	f.start()
	f.standby.Expect("CONFIG SET maxmemory 1 maxmemory-policy allkeys-lru", "+OK")
	f.mark()
	f.awaitProblem(stats.StandbyFollowing, "maxmemory")
	f.standby.Expect("GET mark", `"1"`)
	f.standby.Expect("CONFIG SET maxmemory 0", "+OK")
	f.catchUp()
}

// TestRenameOfLargeFilter covers the chunks in which a large filter moves to another slot while backups are on.
func TestRenameOfLargeFilter(t *testing.T) {
	f := newStandbyFixture(t)
	if err := f.sourceNode.Archiver.TakePoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.source.Expect("CF.INSERT a CAPACITY 8388608 ITEMS x", "[:1]")
	neighbor := 0
	for slot.Of([]byte(strconv.Itoa(neighbor))) != slot.Of([]byte("a"))^1 {
		neighbor++
	}
	f.source.Expect(fmt.Sprint("RENAME a ", neighbor), "+OK")
	if err := f.sourceNode.Archiver.TakePoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.start()
	f.standby.Expect(fmt.Sprint("CF.COUNT ", neighbor, " x"), ":1")
	f.standby.Expect("EXISTS a", ":0")
}
