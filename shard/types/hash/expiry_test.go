package hash_test

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/types/hash"
	"pgregory.net/rapid"
)

// forBothEncodings runs a test with a harness for small hashes and with one for large hashes.
func forBothEncodings(t *testing.T, test func(t *testing.T, h *enginetest.Harness)) {
	for name, entries := range map[string]int{"listpack": 512, "table": 0} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			h.Config.HashMaxEntries = entries
			test(t, h)
		})
	}
}

func TestLazyFieldExpiry(t *testing.T) {
	forBothEncodings(t, func(t *testing.T, h *enginetest.Harness) {
		h.Expect("HSETEX h PX 10 FIELDS 2 a 1 b 2", ":1")
		h.Expect("HSETEX h PX 20 FIELDS 1 c 3", ":1")
		h.ExpectEvents("hset h", "hexpire h", "hset h", "hexpire h")
		h.Now += 9
		h.Expect("HPTTL h FIELDS 2 a c", "*2 :1 :11")
		h.Now++
		h.Expect("HLEN h", ":1")
		h.ExpectEvents("hexpired h")
		h.Now += 10
		h.Expect("HINCRBY h c 1", ":1")
		h.ExpectEvents("hexpired h", "del h", "hincrby h")
		counters := h.Engine.KS.Counters()
		if counters[keyspace.CountExpiredFields] != 3 || counters[keyspace.CountExpired] != 0 {
			t.Errorf("counters are %v, want 3 expired fields and no expired key", counters)
		}
	})
}

func TestActiveFieldExpiry(t *testing.T) {
	forBothEncodings(t, func(t *testing.T, h *enginetest.Harness) {
		ks := h.Engine.KS
		for i := range 1000 {
			h.Do(fmt.Sprintf("HSETEX gone%d PX 10 FIELDS 1 a 1", i))
			h.Do(fmt.Sprintf("HSETEX kept%d PX 10 FIELDS 1 a 1", i))
			h.Do(fmt.Sprintf("HSET kept%d b 2", i))
		}
		for h.Engine.Tick(h.Now + 10) {
		}
		for range 10 {
			h.Engine.Tick(h.Now + 10)
		}
		active := ks.Counters()[keyspace.CountActivelyExpiredFields]
		if ks.Len(0) != 1000 || ks.ExpiringHashes(0) != 0 || active != 2000 {
			t.Errorf("%d keys remain, %d with expiring fields, after %d fields have expired",
				ks.Len(0), ks.ExpiringHashes(0), active)
		}
	})
}

func TestFieldsAreKept(t *testing.T) {
	forBothEncodings(t, func(t *testing.T, h *enginetest.Harness) {
		h.Expect("HSETEX h PX 10 FIELDS 1 a 1", ":1")
		h.Expect("HSET h b 2", ":1")
		before := h.Snapshot()
		h.Now += 10

		h.Engine.KS.Paused = true
		h.Engine.Tick(h.Now)
		h.Expect("HGETALL h", "*2 $1 b $1 2")
		h.Engine.KS.Paused = false

		h.Journal = new(keyspace.Journal)
		h.Expect("HGETALL h", "*2 $1 b $1 2")
		h.Engine.KS.Freeze(h.Now - 1)
		h.Expect("HGET h a", "$1 1")
		h.Engine.KS.Thaw()
		h.Journal = nil

		h.Config.NoExpiry = true
		h.Engine.SetConfig(h.Config)
		h.Engine.Tick(h.Now)
		h.Expect("HGET h a", "$1 1")
		if got := h.Snapshot(); got != before {
			t.Errorf("the hash has changed from %s to %s", before, got)
		}
		h.Expect("HPEXPIREAT h 5 FIELDS 1 b", "*1 :1")
		h.Expect("HLEN h", ":2")
	})
}

// TestManyFieldsExpireTogether checks that a command removes only a few fields, and sees none of the others.
func TestManyFieldsExpireTogether(t *testing.T) {
	const fields = 5000
	h := newHarness(t)
	for i := range fields {
		h.Do(fmt.Sprintf("HSETEX h PX 10 FIELDS 1 f%04d 1", i))
	}
	h.Expect("HSET h live 1", ":1")
	h.Now += 10
	h.Expect("HLEN h", ":1")
	h.Expect("HGET h f4999", "$-1")
	h.Expect("HKEYS h", "*1 $4 live")
	h.Expect("HSCAN h 0 COUNT 10000 NOVALUES", "*2 $1 0 *1 $4 live")
	h.Expect("HRANDFIELD h", "$4 live")
	h.Expect("HRANDFIELD h -2", "*2 $4 live $4 live")
	h.Expect("HEXPIRE h 100 FIELDS 1 f4999", "*1 :-2")
	h.Expect("HSETEX h KEEPTTL FIELDS 1 f4998 2", ":1")
	h.Expect("HTTL h FIELDS 1 f4998", "*1 :-1")
	h.Expect("HINCRBY h f4997 5", ":5")
	h.Expect("HDEL h f4996 f4997 f4998", ":2")
	if stored := h.Engine.KS.Object(h.Record("h")).Len(); stored < fields/2 {
		t.Errorf("only %d fields are left after a few commands", stored)
	}
	h.Expect("HDEL h live", ":1")
	if n := h.Engine.KS.Len(0); n != 0 {
		t.Errorf("%d keys are left", n)
	}
}

func TestValkeyKeyConditions(t *testing.T) {
	h := newHarness(t)
	h.Expect("HSETEX h XX FIELDS 1 a 1", ":0")
	h.Expect("HSETEX h NX FIELDS 1 a 1", ":1")
	h.Expect("HSETEX h NX FIELDS 1 b 1", ":0")
	h.Expect("HSETEX h XX FNX FIELDS 1 b 1", ":1")
	h.Expect("HSETEX h NX XX FIELDS 1 b 1", "-ERR syntax error")
}

// TestExpiryDoesNotAllocate matters for memory as well as speed, because garbage enlarges the process.
func TestExpiryDoesNotAllocate(t *testing.T) {
	h := newHarness(t)
	h.Config.Notify = 0
	var commands [][][]byte
	for _, line := range []string{
		"HSETEX h EX 100 FIELDS 2 a 1 b 2", "HGETEX h EX 200 FIELDS 1 a", "HTTL h FIELDS 1 a", "HGETDEL h FIELDS 2 a b",
		"HSET h a 1 b 2", "HEXPIRE h 100 FIELDS 1 a", "HPERSIST h FIELDS 1 a", "HDEL h a b",
	} {
		commands = append(commands, bytes.Fields([]byte(line)))
	}
	h.Do("HSETEX {h}other EX 100 FIELDS 1 a 1") // This keeps the tables of the slot and the field index allocated.
	if allocs := testing.AllocsPerRun(100, func() {
		for _, args := range commands {
			h.Raw(args)
		}
	}); allocs > 0 {
		t.Errorf("%v allocations", allocs)
	}
}

// modelField is a field in the model of TestExpiryModel.
type modelField struct {
	value  string
	expiry int64
}

type model map[string]modelField

// step runs a random command on the key h, and applies it to the model.
func (m model) step(t *rapid.T, h *enginetest.Harness) {
	field, value := rapid.SampledFrom(sampleValues).Draw(t, "field"), rapid.SampledFrom(sampleValues).Draw(t, "value")
	ttl := rapid.Int64Range(0, 6).Draw(t, "ttl")
	ms, expiry := strconv.FormatInt(ttl, 10), h.Now+ttl
	old, exists := m[field]
	switch rapid.IntRange(0, 6).Draw(t, "command") {
	case 0:
		h.DoArgs("HSET", "h", field, value)
		m[field] = modelField{value, 0}
	case 1:
		h.DoArgs("HSETEX", "h", "PX", ms, "FIELDS", "1", field, value)
		m[field] = modelField{value, expiry}
	case 2:
		h.DoArgs("HSETEX", "h", "KEEPTTL", "FIELDS", "1", field, value)
		m[field] = modelField{value, old.expiry}
	case 3:
		h.DoArgs("HPEXPIRE", "h", ms, "FIELDS", "1", field)
		if exists {
			m[field] = modelField{old.value, expiry}
		}
	case 4:
		h.DoArgs("HPERSIST", "h", "FIELDS", "1", field)
		if exists {
			m[field] = modelField{old.value, 0}
		}
	case 5:
		h.DoArgs("HGETDEL", "h", "FIELDS", "1", field)
		delete(m, field)
	case 6:
		h.Now++
	}
	m.expire(h.Now)
}

func (m model) expire(now int64) {
	maps.DeleteFunc(m, func(_ string, f modelField) bool { return f.expiry != 0 && f.expiry <= now })
}

func (m model) check(t *rapid.T, h *enginetest.Harness) {
	check(t, h.Do("HLEN h"), fmt.Sprintf(":%d", len(m)))
	for name, f := range m {
		check(t, h.DoArgs("HGET", "h", name), fmt.Sprintf("$%d %s", len(f.value), f.value))
		check(t, h.DoArgs("HPEXPIRETIME", "h", "FIELDS", "1", name), fmt.Sprintf("*1 :%d", cmp.Or(f.expiry, -1)))
	}
}

// TestExpiryModel compares a hash with a model across rollbacks and active expiry. A replica that follows the recorded
// changes must stay equal to it, and no memory may leak.
func TestExpiryModel(t *testing.T) {
	makers := &keyspace.Makers{keyspace.Hash: hash.Type.Maker}
	rapid.Check(t, func(rt *rapid.T) {
		h, m := newHarness(t), model{}
		h.Config.HashMaxEntries = rapid.SampledFrom([]int{0, 3, 100}).Draw(rt, "entries")
		ks := h.Engine.KS
		recorder, replica := keyspace.NewRecorder(ks), keyspace.New(ks.Params())
		defer replica.Close()
		recorder.MinPatchBytes = rapid.IntRange(0, 1).Draw(rt, "patches")
		for range rapid.IntRange(1, 30).Draw(rt, "rounds") {
			before, abort := maps.Clone(m), rapid.Bool().Draw(rt, "abort")
			if abort {
				h.Journal = new(keyspace.Journal)
			}
			for range rapid.IntRange(1, 5).Draw(rt, "commands") {
				m.step(rt, h)
				m.check(rt, h)
			}
			if abort {
				ks.Rollback(h.Journal)
				h.Journal, m = nil, before
				m.expire(h.Now)
			}
			if rapid.Bool().Draw(rt, "tick") {
				h.Engine.Tick(h.Now)
			}
			if err := keyspace.NewImport(replica, makers).Apply(recorder.Drain()); err != nil {
				rt.Fatal(err)
			}
			check(rt, ks.FirstDifference(replica, 1<<20), "")
		}
		m.check(rt, h)
		for ks.Flush(0); ks.HasGarbage(); {
			ks.Collect(1000)
		}
		if used := ks.Arena.Used(); used != 0 {
			rt.Fatalf("%d bytes leaked in the arena", used)
		}
	})
}

// TestFieldIndexFollowsKeys moves, compacts and drops hashes, and checks that active expiry still finds exactly the
// remaining ones.
func TestFieldIndexFollowsKeys(t *testing.T) {
	forBothEncodings(t, func(t *testing.T, h *enginetest.Harness) {
		const keys, ttl = 20_000, 1_000_000
		ks := h.Engine.KS
		h.Config.Notify = 0
		for i := range keys {
			h.Do(fmt.Sprintf("HSETEX h%d PX %d FIELDS 2 a 1 b 2", i, ttl))
			h.Do(fmt.Sprintf("HSET h%d c %060d", i, i))
		}
		for i := range keys {
			var from, to keyspace.Key
			ks.Key(&from, 0, fmt.Appendf(nil, "h%d", i))
			ks.Key(&to, 1, fmt.Appendf(nil, "moved%d", i))
			if i%10 != 0 {
				ks.Remove(&from, ks.Peek(&from))
			} else if i%20 == 0 {
				ks.SetExpiry(&from, ks.Peek(&from), h.Now+2*ttl)
				ks.Move(&from, ks.Peek(&from), &to)
			}
		}
		ks.Narrow(slot.Count / 2)
		remaining, resident := ks.Len(0)+ks.Len(1), ks.Arena.Resident()
		for now := h.Now; now < h.Now+10*keyspace.CompactionDelay; now += 100 {
			for h.Engine.Tick(now) {
			}
		}
		compacted := ks.Arena.Resident() < resident/4
		if indexed := ks.ExpiringHashes(0) + ks.ExpiringHashes(1); indexed != remaining || !compacted {
			t.Fatalf("%d of %d hashes are in the index; compacted: %v", indexed, remaining, compacted)
		}
		for range 100 {
			h.Engine.Tick(h.Now + ttl)
		}
		if got := ks.Counters()[keyspace.CountExpiredFields]; got != 2*uint64(remaining) {
			t.Errorf("%d fields of %d hashes have expired", got, remaining)
		}
	})
}

func TestRepeatedFieldIsJournaledOnce(t *testing.T) {
	const valueBytes = 10_000
	h := newHarness(t)
	h.DoArgs("HSET", "h", "f", strings.Repeat("v", valueBytes))
	for _, command := range []string{"HEXPIRE h 100", "HGETEX h EX 200"} {
		h.Journal = new(keyspace.Journal)
		h.Do(command + " FIELDS 100" + strings.Repeat(" f", 100))
		if size := h.Journal.Size(); size > 2*valueBytes {
			t.Errorf("%s has journaled %d bytes", command, size)
		}
		h.Engine.KS.Commit(h.Journal)
	}
}
