package programs

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

const (
	largeSize = 1<<20 + 123
	testChunk = 64 << 10
)

// largeNode is a node on which the keys a, b and c are in different shards.
type largeNode struct {
	*localNode
	lastSaga engine.SagaID
}

func newLargeNode(t *testing.T) *largeNode {
	n := &largeNode{localNode: newLocalNode(t, 8)}
	n.env.Chunks.MaxInlineBytes, n.env.Chunks.BytesPerStep = 2*testChunk, testChunk
	return n
}

// reset leaves only the keys a and b, which hold large strings of different lengths. Only a expires.
func (n *largeNode) reset() {
	n.db = 0
	n.do("FLUSHALL SYNC")
	n.run([][]byte{[]byte("SET"), []byte("a"), randomBytes(1, largeSize), []byte("PXAT"), []byte("99999999999999")})
	n.run([][]byte{[]byte("SET"), []byte("b"), randomBytes(2, largeSize/2)})
	n.events = nil
}

func randomBytes(seed byte, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

var largeModes = []string{"inline", "coordinated", "remote"}

// doIn runs a command line in one of largeModes. A line that starts with "EVAL" is a script without keys.
func (n *largeNode) doIn(mode, line string) string {
	args := bytes.Fields([]byte(line))
	if string(args[0]) == "EVAL" {
		args = evalArgs(line[len("EVAL "):], "0")
	}
	switch n.lastSaga++; mode {
	case "inline":
		return n.run(args)
	case "coordinated":
		return n.runCoordinated(n.lastSaga, args).reply
	default:
		return n.runRemote(n.lastSaga, args).reply
	}
}

// record returns the arena and the record of a key, which is 0 if the key does not exist.
func (n *largeNode) record(db int, name string) (*data.Arena, data.Ref) {
	ks := n.engines[slot.ShardIn(n.env.Topology.Load().Slots, []byte(name))].KS
	var k keyspace.Key
	ks.Key(&k, db, []byte(name))
	return ks.Arena, ks.Peek(&k)
}

func (n *largeNode) value(db int, name string) []byte {
	if arena, r := n.record(db, name); r != 0 {
		return arena.Val(r)
	}
	return nil
}

// expectUnshared fails the test if anything but the given keys refers to their values.
func (n *largeNode) expectUnshared(label string, names ...string) {
	n.t.Helper()
	for _, name := range names {
		if arena, r := n.record(0, name); r == 0 || arena.Shared(r) {
			n.t.Errorf("%s: %s is missing or still shared", label, name)
		}
	}
}

// allocatedBy returns how many bytes f allocates on the Go heap.
func allocatedBy(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

func TestLargeStringsAreCopiedAndRenamed(t *testing.T) {
	n, want := newLargeNode(t), randomBytes(1, largeSize)
	for _, mode := range largeModes {
		for _, test := range []struct {
			line, dst string
			db        int
			events    []string
		}{
			{"COPY a c", "c", 0, []string{"copy_to c@0"}},
			{"COPY a b REPLACE", "b", 0, []string{"copy_to b@0"}},
			{"COPY a a DB 1", "a", 1, []string{"copy_to a@1"}},
			{"RENAME a b", "b", 0, []string{"rename_from a@0", "rename_to b@0"}},
			{"RENAMENX a c", "c", 0, []string{"rename_from a@0", "rename_to c@0"}},
			{"RENAME a {a}c", "{a}c", 0, []string{"rename_from a@0", "rename_to {a}c@0"}},
			{"MOVE a 1", "a", 1, []string{"move_from a@0", "move_to a@1"}},
			{"EVAL redis.call('RENAME', 'a', 'c') redis.call('COPY', 'c', 'a')", "a", 0,
				[]string{"rename_from a@0", "rename_to c@0", "copy_to a@0"}},
		} {
			n.reset()
			label, source := mode+" "+test.line, &n.value(0, "a")[0]
			allocated := allocatedBy(func() { n.doIn(mode, test.line) })
			got := n.value(test.db, test.dst)
			if !bytes.Equal(got, want) {
				t.Fatalf("%s: the value differs", label)
			}
			scripted := strings.HasPrefix(test.line, "EVAL") // A script may have to allocate an interpreter.
			if mode != "remote" && (&got[0] != source || allocated >= largeSize && !scripted) {
				t.Errorf("%s: the value was copied, or %d bytes were allocated", label, allocated)
			}
			if mode != "inline" { // Each shard publishes its events when it commits.
				slices.Sort(n.events)
				slices.Sort(test.events)
			}
			n.expectEvents(test.events...)
			n.db = test.db
			n.expect("PEXPIRETIME "+test.dst, ":99999999999999")
		}
	}
}

func TestSharedStringsAreCopiedOnWrite(t *testing.T) {
	n, want := newLargeNode(t), randomBytes(1, largeSize)
	for _, write := range []string{
		"SETRANGE %s 5 changed", "APPEND %s x", "SETBIT %s 99999999 1", "BITFIELD %s INCRBY u8 0 1", "SET %s x",
		"BITOP NOT %[1]s %[1]s",
	} {
		for _, keys := range [][2]string{{"a", "c"}, {"c", "a"}} {
			line := fmt.Sprintf(write, keys[0])
			n.reset()
			n.expect("COPY a c", ":1")
			n.do(line)
			if bytes.Equal(n.value(0, keys[0]), want) || !bytes.Equal(n.value(0, keys[1]), want) {
				t.Errorf("%s did not change exactly one key", line)
			}
			n.expectUnshared(line, "a", "c")
		}
	}
}

// TestLargeBitop compares the results for large sources with those of the same operation on whole strings.
func TestLargeBitop(t *testing.T) {
	sources := map[string][]byte{"a": randomBytes(1, largeSize), "b": randomBytes(2, largeSize/2), "s": []byte("short")}
	n := newLargeNode(t)
	for _, mode := range largeModes {
		for i := range bitOperations {
			op, keys := &bitOperations[i], []string{"b", "s", "missing", "a"}
			if op.name == "NOT" || op.name == "AND" {
				keys = map[string][]string{"NOT": {"a"}, "AND": {"b", "a"}}[op.name]
			}
			line, values, want := "BITOP "+op.name+" b", [][]byte{}, make([]byte, largeSize)
			for _, key := range keys {
				line, values = line+" "+key, append(values, sources[key])
			}
			op.compute(want, values)
			n.reset()
			n.do("SET s short")
			n.events = nil
			got, mapped := "", data.MappedBytes()
			allocated := allocatedBy(func() { got = n.doIn(mode, line) })
			if got != ":"+strconv.Itoa(largeSize) || !bytes.Equal(n.value(0, "b"), want) {
				t.Errorf("%s %s: the reply is %s, or the result differs", mode, line, got)
			}
			mapped = data.MappedBytes() - mapped
			if mapped >= largeSize || mode != "remote" && allocated >= largeSize/2 {
				t.Errorf("%s %s: %d more bytes are mapped, and %d were allocated", mode, line, mapped, allocated)
			}
			n.expectEvents("set b@0")
			n.expectUnshared(mode+" "+line, "a", "b")
		}
	}
}

func TestLCSOfLargeString(t *testing.T) {
	n := newLargeNode(t)
	n.do(fmt.Sprint("SETRANGE a ", 3*testChunk, " end"))
	n.do("SET b friend")
	for _, mode := range []string{"coordinated", "remote"} { // The comparison is too slow for an event loop.
		if got := n.doIn(mode, "LCS a b"); got != "$3 end" {
			t.Errorf("%s: got %s", mode, got)
		}
		n.expectUnshared(mode, "a")
	}
}

// TestAbortsReleaseLargeStrings fails each round of a call in turn. It also checks that no step carries more than a
// chunk.
func TestAbortsReleaseLargeStrings(t *testing.T) {
	n, a, b := newLargeNode(t), randomBytes(1, largeSize), randomBytes(2, largeSize/2)
	n.env.Chunks.BytesPerStep = 4 * testChunk
	for _, mode := range []string{"coordinated", "remote"} {
		for _, line := range []string{"RENAME a b", "COPY a b REPLACE", "BITOP XOR b a b"} {
			n.reset()
			before := []*byte{&n.value(0, "a")[0], &n.value(0, "b")[0]}
			for failAt := 1; ; failAt++ {
				label, rounds := fmt.Sprint(mode, " ", line, ", failing round ", failAt), 0
				n.failRound = func(req *engine.SagaRequest) bool {
					if size := largestArgument(req); size > n.env.Chunks.BytesPerStep {
						t.Errorf("%s: a step has an argument of %d bytes", label, size)
					}
					rounds++
					return rounds == failAt
				}
				mapped := data.MappedBytes()
				n.doIn(mode, line)
				if rounds < failAt {
					break
				}
				if !bytes.Equal(n.value(0, "a"), a) || !bytes.Equal(n.value(0, "b"), b) ||
					!slices.Equal(before, []*byte{&n.value(0, "a")[0], &n.value(0, "b")[0]}) {
					t.Fatalf("%s: the rollback has changed or copied a value", label)
				}
				if mapped = data.MappedBytes() - mapped; mapped >= largeSize/2 {
					t.Errorf("%s: %d bytes have leaked", label, mapped)
				}
				n.expectUnshared(label, "a", "b")
			}
		}
	}
}

func largestArgument(req *engine.SagaRequest) (size int) {
	for _, w := range req.Work {
		for _, s := range w.Steps {
			for _, arg := range s.Args {
				size = max(size, len(arg))
			}
		}
	}
	return size
}
