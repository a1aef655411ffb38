package data

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/zeebo/xxh3"
	"pgregory.net/rapid"
)

func testHash(key []byte) uint64 { return xxh3.HashSeed(key, 7) }

// narrowHash is a weak hash that makes slot, tag and prefix collisions common.
func narrowHash(key []byte) uint64 { return testHash(key) & 0xE000_0000_0070_0003 }

func TestTableAgainstMap(t *testing.T) {
	for name, hash := range map[string]Hasher{"good": testHash, "narrow": narrowHash} {
		t.Run(name, func(t *testing.T) { rapid.Check(t, func(t *rapid.T) { checkTableAgainstMap(t, hash) }) })
	}
}

func checkTableAgainstMap(t *rapid.T, hash Hasher) {
	a := NewArena()
	defer a.Close()
	var table Table
	model := map[string]string{}
	keys := rapid.SampledFrom([]int{3, 40, 600}).Draw(t, "keys")
	for range rapid.IntRange(1, 400).Draw(t, "steps") {
		key := []byte(fmt.Sprintf("key:%d", rapid.IntRange(0, keys).Draw(t, "key")))
		h := hash(key)
		r := table.Find(a, h, key)
		if want, ok := model[string(key)]; ok != (r != 0) || ok && string(a.Val(r)) != want {
			t.Fatalf("find %s: ref %d, model %q %v", key, r, want, ok)
		}
		if rapid.Bool().Draw(t, "delete") {
			if r != 0 {
				table.Remove(a, hash, h, r)
				a.Free(r)
				delete(model, string(key))
			}
			continue
		}
		val := rapid.SliceOfN(rapid.Byte(), 0, 40).Draw(t, "val")
		if r == 0 {
			r = a.Alloc(1, key, len(val), 0)
			table.Insert(a, hash, h, r)
		} else if moved := a.Resize(r, len(val)); moved != r {
			table.Replace(h, r, moved)
			r = moved
		}
		copy(a.Val(r), val)
		model[string(key)] = string(val)
	}
	if table.Len() != len(model) {
		t.Fatalf("len %d, model %d", table.Len(), len(model))
	}
	seen := 0
	table.Each(func(r Ref) bool { seen++; return model[string(a.Key(r))] == string(a.Val(r)) })
	if seen != len(model) {
		t.Fatalf("Each visited %d of %d records", seen, len(model))
	}
}

// TestTableScanGuarantee verifies that a scan visits every record that is present throughout, even when the table grows
// and shrinks substantially during the scan.
func TestTableScanGuarantee(t *testing.T) {
	t.Run("Scan", func(t *testing.T) { checkScanGuarantee(t, (*Table).Scan, 200) })
	t.Run("ScanPage", func(t *testing.T) { checkScanGuarantee(t, (*Table).ScanPage, 10) })
}

func checkScanGuarantee(
	t *testing.T, scan func(*Table, *Arena, Hasher, uint64, int, func(Ref)) (uint64, bool), limit int,
) {
	a := NewArena()
	defer a.Close()
	var table Table
	rnd := rand.New(rand.NewPCG(1, 2))
	insert := func(key string) Ref {
		r := a.Alloc(0, []byte(key), 0, 0)
		table.Insert(a, testHash, testHash([]byte(key)), r)
		return r
	}
	stable := map[string]bool{}
	for i := range 3000 {
		key := fmt.Sprintf("stable:%d", i)
		insert(key)
		stable[key] = false
	}
	var extra []Ref
	pos, done, calls := uint64(0), false, 0
	for !done {
		visited := 0
		pos, done = scan(&table, a, testHash, pos, 10, func(r Ref) {
			visited++
			if key := string(a.Key(r)); key[0] == 's' {
				if stable[key] {
					t.Fatalf("%s visited twice", key)
				}
				stable[key] = true
			}
		})
		if visited > limit {
			t.Fatalf("call with count 10 visited %d records", visited)
		}
		calls++
		for range 200 {
			if calls/40%2 == 0 {
				extra = append(extra, insert(fmt.Sprintf("extra:%d", rnd.Uint64())))
			} else if len(extra) > 0 {
				r := extra[len(extra)-1]
				extra = extra[:len(extra)-1]
				table.Remove(a, testHash, testHash(a.Key(r)), r)
				a.Free(r)
			}
		}
	}
	for key, visited := range stable {
		if !visited {
			t.Fatalf("%s not visited in %d calls", key, calls)
		}
	}
}

func TestTableShrinksToEmpty(t *testing.T) {
	a := NewArena()
	defer a.Close()
	var table Table
	var refs []Ref
	for i := range 20000 {
		key := []byte(fmt.Sprint(i))
		r := a.Alloc(0, key, 0, 0)
		table.Insert(a, testHash, testHash(key), r)
		refs = append(refs, r)
	}
	full := table.MemBytes()
	for _, r := range refs[:19900] {
		table.Remove(a, testHash, testHash(a.Key(r)), r)
		a.Free(r)
	}
	if small := table.MemBytes(); small > full/10 {
		t.Errorf("with 100 of 20000 records left, the table uses %d bytes, down from %d", small, full)
	}
	visited := map[Ref]int{}
	for range 20000 {
		visited[table.Random(rand.Uint64)]++
	}
	if len(visited) != 100 {
		t.Errorf("Random returned %d of 100 records", len(visited))
	}
	for _, r := range refs[19900:] {
		table.Remove(a, testHash, testHash(a.Key(r)), r)
		a.Free(r)
	}
	if a.Used() != 0 || a.Resident() != 0 || table.Len() != 0 {
		t.Errorf("empty: used %d, resident %d, len %d", a.Used(), a.Resident(), table.Len())
	}
}

// TestTableReserve verifies that a reserved table works, is about as large as one that grew, and is charged correctly.
func TestTableReserve(t *testing.T) {
	for _, n := range []int{1, 10, 11, 672, 673, 1345, 15000} {
		a := NewArena()
		var reserved, grown Table
		reserved.Reserve(a, n)
		for i := range n {
			key := []byte(fmt.Sprint(i))
			r := a.Alloc(0, key, 0, 0)
			reserved.Insert(a, testHash, testHash(key), r)
			grown.Insert(a, testHash, testHash(key), r)
		}
		if got, limit := reserved.MemBytes(), grown.MemBytes()*3/2; got > limit {
			t.Errorf("a table reserved for %d records uses %d bytes, want at most %d", n, got, limit)
		}
		grown.Clear(a)
		for i := range n {
			key := []byte(fmt.Sprint(i))
			r := reserved.Find(a, testHash(key), key)
			if r == 0 {
				t.Fatalf("record %d of %d is missing", i, n)
			}
			reserved.Remove(a, testHash, testHash(key), r)
			a.Free(r)
		}
		if a.Used() != 0 {
			t.Errorf("%d bytes remain charged after removing %d records", a.Used(), n)
		}
		a.Close()
	}
}

func TestRecordResizeAndExpiry(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a := NewArena()
		defer a.Close()
		key := rapid.SliceOfN(rapid.Byte(), 0, 30).Draw(t, "key")
		val := rapid.SliceOfN(rapid.Byte(), 0, 9000).Draw(t, "val")
		r := a.Alloc(0x25, key, len(val), 0)
		copy(a.Val(r), val)
		a.SetClock(r, 0xABCDEF)
		expiry := int64(0)
		for range rapid.IntRange(1, 12).Draw(t, "steps") {
			if rapid.Bool().Draw(t, "expiry") {
				expiry = rapid.SampledFrom([]int64{0, 1, -5, 1 << 60}).Draw(t, "at")
				r = a.SetExpiry(r, expiry)
			} else {
				n := rapid.SampledFrom([]int{0, 1, 60, 4000, 4096, 9000, 20000, 40_000, 41_000, 150_000}).Draw(t, "n")
				kept := min(n, len(val))
				r = a.Resize(r, n)
				clear(a.Val(r)[kept:])
				val = append(append([]byte(nil), val[:kept]...), make([]byte, n-kept)...)
			}
			if string(a.Key(r)) != string(key) || string(a.Val(r)) != string(val) ||
				a.Expiry(r) != expiry || a.Tag(r) != 0x25 || a.Clock(r) != 0xABCDEF {
				t.Fatalf("record changed: expiry %d want %d, tag %x", a.Expiry(r), expiry, a.Tag(r))
			}
		}
		a.Free(r)
		if a.Used() != 0 {
			t.Fatalf("%d bytes used after the last free", a.Used())
		}
	})
}

func BenchmarkTableFind(b *testing.B) {
	a := NewArena()
	defer a.Close()
	var table Table
	keys := make([][]byte, 1<<20)
	for i := range keys {
		keys[i] = []byte(fmt.Sprintf("key:%012d", i))
		r := a.Alloc(0, keys[i], 32, 0)
		table.Insert(a, testHash, testHash(keys[i]), r)
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		key := keys[i*7919&(len(keys)-1)]
		if table.Find(a, testHash(key), key) == 0 {
			b.Fatal("missing")
		}
	}
	b.ReportMetric(float64(a.Used()+table.MemBytes())/float64(len(keys)), "B/key")
}

// TestArenaRetainPages verifies that with RetainPages, an empty arena keeps one page per size class, so that allocating
// and freeing a single record does not involve the pool.
func TestArenaRetainPages(t *testing.T) {
	for _, retain := range []bool{false, true} {
		a := NewArena()
		defer a.Close()
		a.RetainPages = retain
		var refs []Ref
		for range 3 * pageBytes / 64 {
			refs = append(refs, a.Alloc(0, []byte("key"), 64, 0))
		}
		for _, r := range refs {
			a.Free(r)
		}
		if kept := a.Resident() == pageBytes; kept != retain || a.Used() != 0 {
			t.Errorf("RetainPages=%v: %d bytes resident, %d used", retain, a.Resident(), a.Used())
		}
		a.Free(a.Alloc(0, []byte("key"), 64, 0))
		if kept := a.Resident() == pageBytes; kept != retain {
			t.Errorf("RetainPages=%v: %d bytes resident", retain, a.Resident())
		}
	}
}

// TestArenaTrim verifies that growing a record through all size classes takes at most two extra pages, and that Trim
// releases unused pages.
func TestArenaTrim(t *testing.T) {
	a := NewArena()
	defer a.Close()
	a.Alloc(0, []byte("stays"), 8, 0)
	r := a.Alloc(0, []byte("grows"), 8, 0)
	for n := 8; n < 4000; n += 8 {
		r = a.Resize(r, n)
		if limit := sizeBytes(minPageSize[0]) + 2*8<<10; a.Resident() > limit {
			t.Fatalf("%d bytes resident with a value of %d bytes", a.Resident(), n)
		}
	}
	a.Trim()
	if a.Resident() != minSubpageBytes+maxBlock {
		t.Errorf("%d bytes resident after Trim", a.Resident())
	}
	a.Free(r)
	if a.Resident() != minSubpageBytes+maxBlock {
		t.Errorf("%d bytes resident with one empty page retained", a.Resident())
	}
}

// TestArenaResidentTracksUsage verifies that an arena's resident memory is proportional to its contents, apart from one
// small page for each size class in use.
func TestArenaResidentTracksUsage(t *testing.T) {
	for _, n := range []int{1, 10, 100, 1000, 10_000} {
		a := NewArena()
		defer a.Close()
		rnd := rand.New(rand.NewPCG(1, 2))
		for range n {
			a.Alloc(0, []byte("key"), rnd.IntN(4000), 0)
		}
		baseline := int64(0)
		for class, units := range a.classPageUnits {
			if units > 0 {
				baseline += sizeBytes(minPageSize[class])
			}
		}
		if limit := a.Used()*3/2 + baseline; a.Resident() > limit {
			t.Errorf("%d records totaling %d bytes occupy %d bytes, want at most %d", n, a.Used(), a.Resident(), limit)
		}
	}
}

// BenchmarkArenaChurn resizes random records in many small arenas.
func BenchmarkArenaChurn(b *testing.B) {
	for _, maxLen := range []int{200, 4000} {
		b.Run(fmt.Sprint(maxLen), func(b *testing.B) {
			const arenas, keys = 256, 40
			arenaList, refs := make([]*Arena, arenas), make([]Ref, arenas*keys)
			for i := range arenaList {
				arenaList[i] = NewArena()
				defer arenaList[i].Close()
			}
			rnd := rand.New(rand.NewPCG(1, 2))
			for i := range refs {
				refs[i] = arenaList[i/keys].Alloc(0, []byte("key"), rnd.IntN(maxLen), 0)
			}
			for b.Loop() {
				i := rnd.IntN(len(refs))
				refs[i] = arenaList[i/keys].Resize(refs[i], rnd.IntN(maxLen))
			}
		})
	}
}

// BenchmarkTableGrow inserts a million records in random order into one table per hash slot, as client traffic would.
func BenchmarkTableGrow(b *testing.B) {
	const tables, keys = 16384, 1 << 20
	for b.Loop() {
		b.StopTimer()
		a := NewArena()
		tableList := make([]Table, tables)
		b.StartTimer()
		var key [8]byte
		for i := range uint64(keys) {
			binary.LittleEndian.PutUint64(key[:], i)
			h := testHash(key[:])
			tableList[h>>40%tables].Insert(a, testHash, h, a.Alloc(0, key[:], 64, 0))
		}
		b.StopTimer()
		a.Close()
		b.StartTimer()
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/keys, "ns/record")
}

// TestControlByteMasks compares the word-at-a-time searches of a group with a loop over its control bytes.
func TestControlByteMasks(t *testing.T) {
	a := NewArena()
	defer a.Close()
	var s segment
	s.allocate(a, 0)
	l, rnd := s.line(0), rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		low, high := ctrlUsed|byte(rnd.Uint32()), ctrlUsed|byte(rnd.Uint32())
		*l.overflow() = rnd.Uint32()
		var used, inRange uint64
		for i := range groupSize {
			if *l.ctrl(i) = 0; rnd.IntN(4) > 0 {
				*l.ctrl(i) = ctrlUsed | byte(rnd.Uint32())
				used |= 1 << i
			}
			if i < 8 && low <= *l.ctrl(i) && *l.ctrl(i) <= high {
				inRange |= ctrlUsed << (8 * i)
			}
		}
		head, _ := l.words()
		if got := matchesRange(head, low, high); got != inRange {
			t.Fatalf("matchesRange(%#x, %#x, %#x) = %#x, want %#x", head, low, high, got, inRange)
		}
		if got := l.usedSlots(); got != used {
			t.Fatalf("usedSlots() = %#b, want %#b", got, used)
		}
	}
}
