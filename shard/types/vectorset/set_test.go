package vectorset

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Makers lets an Import create vector sets.
var Makers = &keyspace.Makers{Kind: Type.Maker}

func newHarness(t testing.TB) *enginetest.Harness {
	return enginetest.New(t, append([]engine.Command{engine.NewReadSliceCommand(Commands)}, Commands...))
}

// RandomVector returns the arguments for a vector.
func RandomVector(r *rand.Rand, dim int) string {
	text := fmt.Sprint("VALUES ", dim)
	for range dim {
		text += fmt.Sprintf(" %.4f", r.NormFloat64())
	}
	return text
}

// randomWrite returns a command that changes the key "k", which then has up to n elements.
func randomWrite(r *rand.Rand, n int) string {
	name := r.IntN(n)
	switch r.IntN(6) {
	case 0, 1:
		return fmt.Sprintf("VREM k e%d", name)
	case 2:
		return fmt.Sprintf("VSETATTR k e%d %q", name, strings.Repeat("x", r.IntN(3)))
	}
	return fmt.Sprintf("VADD k REDUCE 2 %s e%d M 4 EF 10", RandomVector(r, 3), name)
}

// describe returns all parts of the key "k", and what the commands that use the derived indexes reply.
func describe(t *testing.T, h *enginetest.Harness) string {
	t.Helper()
	if h.Do("VCARD k") == ":0" {
		return h.Snapshot()
	}
	var b strings.Builder
	s, parts, previous := h.Engine.KS.Object(h.Record("k")).(*Set), 0, ""
	s.Parts(nil, func(name, val []byte) bool {
		if again, _ := s.Part(name); parts > 0 && string(name) <= previous || string(again) != string(val) {
			t.Fatalf("part %x is out of order or has two values", name)
		}
		fmt.Fprintf(&b, "%x=%x ", name, val)
		parts, previous = parts+1, string(name)
		return true
	})
	if n := s.graph.Len(); parts != s.Len() || len(s.ids) != n || s.sorted.Len() != n {
		t.Fatalf("%d of %d parts, and %d and %d of %d names", parts, s.Len(), len(s.ids), s.sorted.Len(), n)
	}
	return b.String() + h.Do("VRANGE k - +") + h.Do("VINFO k") + h.Do("VSIM k VALUES 2 1 1 COUNT 2 EF 2") +
		h.Do("VEMB k e1")
}

// TestRollbackAndReplication checks that batches of random writes are undone exactly, and copied exactly.
func TestRollbackAndReplication(t *testing.T) {
	for _, names := range []int{3, 60} {
		r, h, replica := rand.New(rand.NewPCG(1, 1)), newHarness(t), newHarness(t)
		recorder, imp := keyspace.NewRecorder(h.Engine.KS), keyspace.NewImport(replica.Engine.KS, Makers)
		for range 300 {
			before := describe(t, h)
			h.Journal = &keyspace.Journal{}
			for range r.IntN(12) {
				h.Do(randomWrite(r, names))
			}
			if r.IntN(3) > 0 {
				h.Engine.KS.Commit(h.Journal)
			} else {
				h.Engine.KS.Rollback(h.Journal)
				if after := describe(t, h); after != before {
					t.Fatalf("after a rollback:\n got %s\nwant %s", after, before)
				}
			}
			if err := imp.Apply(recorder.Drain()); err != nil {
				t.Fatal(err)
			}
			imp.Finish()
			if describe(t, replica) != describe(t, h) {
				t.Fatalf("the replica differs:\n got %s\nwant %s", describe(t, replica), describe(t, h))
			}
		}
		h.ExpectEvents()
	}
}

func TestMemoryIsCharged(t *testing.T) {
	const elements, dim = 300, 100
	r, h := rand.New(rand.NewPCG(1, 1)), newHarness(t)
	footprint := func() int64 { return h.Engine.KS.MemBytes(h.Record("k")) }
	for i := range elements {
		h.Do(fmt.Sprintf("VADD k %s e%d NOQUANT", RandomVector(r, dim), i))
	}
	full, charged := footprint(), h.Engine.KS.Arena.Footprint()
	for i := 1; i < elements; i++ {
		h.Do(fmt.Sprint("VREM k e", i))
	}
	freed := full - footprint()
	if freed < (elements-1)*dim*4 || charged-h.Engine.KS.Arena.Footprint() != freed {
		t.Errorf("the set has shrunk by %d bytes, and the arena by %d", freed, charged-h.Engine.KS.Arena.Footprint())
	}
}

// readSlice runs one slice of a command.
func readSlice(h *enginetest.Harness, line string, cursor uint64) (reply string, next uint64) {
	var args [][]byte
	for _, word := range strings.Fields(engine.ReadSlice + " k " + strconv.FormatUint(cursor, 10) + " 5 " + line) {
		args = append(args, []byte(word))
	}
	out := h.Raw(args)
	return string(out[engine.SliceHeaderSize:]), binary.LittleEndian.Uint64(out)
}

// TestSlices also lets other searches displace the suspended one, at every point of its progress.
func TestSlices(t *testing.T) {
	r, h := rand.New(rand.NewPCG(1, 1)), newHarness(t)
	for i := range 300 {
		h.Do(fmt.Sprintf(`VADD k %s e%d SETATTR {"n":%[2]d}`, RandomVector(r, 4), i))
	}
	for _, line := range []string{
		"vsim k ELE e1 COUNT 20 EF 20 WITHSCORES FILTER .n%2", "vsim k ELE e1 TRUTH COUNT 12", "vrange k (e15 + 22",
	} {
		want := h.Do(line)
		for displaceAt, slices := 0, 1; displaceAt < slices; displaceAt++ {
			got, cursor := readSlice(h, line, 0)
			for i := 1; cursor != 0; i++ {
				for n := 0; i == displaceAt && n < maxSuspended; n++ {
					readSlice(h, "vsim k ELE e2 TRUTH", 0)
				}
				var more string
				more, cursor = readSlice(h, line, cursor)
				got, slices = got+more, max(slices, i+1)
			}
			if got = strings.TrimSpace(strings.ReplaceAll(got, "\r\n", " ")); got != want || slices < 3 {
				t.Fatalf("%s in %d slices, displaced at %d:\n got %s\nwant %s", line, slices, displaceAt, got, want)
			}
		}
	}
}
