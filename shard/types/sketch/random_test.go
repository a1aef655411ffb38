package sketch_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/types/cms"
	"github.com/troupedb/troupe/shard/types/tdigest"
	"github.com/troupedb/troupe/shard/types/topk"
)

var makers = &keyspace.Makers{cms.Kind: cms.Type.Maker, topk.Kind: topk.Type.Maker, tdigest.Kind: tdigest.Type.Maker}

func newHarness(t testing.TB) *enginetest.Harness {
	return enginetest.New(t, slices.Concat(cms.Commands, topk.Commands, tdigest.Commands))
}

func stored(h *enginetest.Harness) []byte { return h.Engine.KS.Arena.Val(h.Record("k")) }

// workload holds templates for the commands of one type; see generator.command.
type workload struct {
	create        string
	writes, reads []string
}

var workloads = map[string]workload{
	"cms": {
		create: "CMS.INITBYDIM k size small",
		writes: []string{"CMS.INCRBY k *name size", "CMS.INCRBY k name large", "CMS.INCRBY k a 1 b -1"},
		reads:  []string{"CMS.QUERY k *name", "CMS.INFO k"},
	},
	"topk": {
		create: "TOPK.RESERVE k size size small decay",
		writes: []string{"TOPK.ADD k *name", "TOPK.INCRBY k *name small", "TOPK.INCRBY k name 0"},
		reads:  []string{"TOPK.QUERY k *name", "TOPK.COUNT k *name", "TOPK.LIST k WITHCOUNT", "TOPK.INFO k"},
	},
	"tdigest": {
		create: "TDIGEST.CREATE k COMPRESSION size",
		writes: []string{"TDIGEST.ADD k float *float", "TDIGEST.ADD k 1 x"},
		reads: []string{
			"TDIGEST.QUANTILE k 0 1 *fraction", "TDIGEST.CDF k *float", "TDIGEST.MIN k", "TDIGEST.MAX k",
			"TDIGEST.RANK k *float", "TDIGEST.REVRANK k *float", "TDIGEST.BYRANK k *size", "TDIGEST.BYREVRANK k *size",
			"TDIGEST.TRIMMED_MEAN k fraction fraction",
		},
	},
}

// forEachType runs a test for each workload.
func forEachType(t *testing.T, test func(t *testing.T, g generator)) {
	for name, w := range workloads {
		t.Run(name, func(t *testing.T) { test(t, newGenerator(w)) })
	}
}

// generator makes random commands on the key "k".
type generator struct {
	*rand.Rand
	workload
	decay string
}

func newGenerator(w workload) generator { return generator{rand.New(rand.NewPCG(1, 2)), w, "0.9"} }

// command fills in one of the templates. The words after an asterisk are repeated.
func (g generator) command(templates ...string) (args []string) {
	once, repeated, _ := strings.Cut(templates[g.IntN(len(templates))], "*")
	for word := range strings.FieldsSeq(once + strings.Repeat(" "+repeated, 1+g.IntN(30))) {
		args = append(args, fmt.Sprint(g.argument(word)))
	}
	return args
}

func (g generator) argument(word string) any {
	switch word {
	case "small":
		return 1 + g.IntN(5)
	case "size":
		return 2 + g.IntN(60)
	case "large":
		return g.Uint32()
	case "decay":
		return g.decay
	case "name":
		return strings.Repeat(strconv.Itoa(g.IntN(12)), 1+g.IntN(9))
	case "float":
		return g.NormFloat64() * 100
	case "fraction":
		return g.Float64()
	}
	return word
}

// filled returns a harness whose key "k" has received some writes.
func (g generator) filled(t testing.TB) *enginetest.Harness {
	h := newHarness(t)
	h.DoArgs(g.command(g.create)...)
	for range 10 {
		h.DoArgs(g.command(g.writes...)...)
	}
	return h
}

// TestRandomCommandsMatchRedis compares all replies exactly, before and after the two sides exchange their values. The
// reads follow the writes, because a read makes RedisBloom compress a t-digest.
func TestRandomCommandsMatchRedis(t *testing.T) {
	conn := redistest.Dial(t, target.StartRedis8WithModules(t).Addr)
	forEachType(t, func(t *testing.T, g generator) {
		g.decay = "1" // leaves nothing to chance
		for range 100 {
			h := newHarness(t)
			conn.Raw("DEL", "k")
			compare := func(n int, templates ...string) {
				for range n {
					args := g.command(templates...)
					got, want := h.DoArgs(args...), strings.Join(strings.Fields(string(conn.Raw(args...))), " ")
					if got != want {
						t.Fatalf("%s\n got %s\nwant %s", args, got, want)
					}
				}
			}
			compare(1, g.create)
			for range 2 {
				compare(g.IntN(40), g.writes...)
				compare(15, g.reads...)
				theirs, _ := reply.Parse(bytes.Clone(conn.Raw("DUMP", "k")))
				ours := dump(h)
				mustRestore(t, h, theirs.Bulk)
				restored := conn.Raw("RESTORE", "k", "0", string(rdb.AppendFooter(ours)), "REPLACE")
				if string(restored) != "+OK\r\n" || !bytes.Equal(dump(h), ours) {
					t.Fatalf("RESTORE replies %q\n got %q\nwant %q", restored, ours, dump(h))
				}
			}
		}
	})
}

// TestRollbackAndReplication checks that batches of random commands are undone exactly and copied exactly, and that
// reads and failed commands change nothing.
func TestRollbackAndReplication(t *testing.T) {
	forEachType(t, func(t *testing.T, g generator) {
		for range 20 {
			h, replica := newHarness(t), newHarness(t)
			recorder, imp := keyspace.NewRecorder(h.Engine.KS), keyspace.NewImport(replica.Engine.KS, makers)
			for range 30 {
				runBatch(t, g, h)
				if err := imp.Apply(recorder.Drain()); err != nil {
					t.Fatal(err)
				}
				imp.Finish()
				if got, want := replica.Snapshot(), h.Snapshot(); got != want {
					t.Fatalf("the replica differs:\n got %s\nwant %s", got, want)
				}
			}
		}
	})
}

func runBatch(t *testing.T, g generator, h *enginetest.Harness) {
	initial := h.Snapshot()
	h.Journal = &keyspace.Journal{}
	h.DoArgs(g.command(g.create)...)
	for range g.IntN(5) {
		before, read, write := string(stored(h)), g.command(g.reads...), g.command(g.writes...)
		h.DoArgs(read...)
		if string(stored(h)) != before {
			t.Fatalf("%s has changed the value", read)
		}
		got := h.DoArgs(write...)
		if got[0] == '-' && string(stored(h)) != before || !isValid(h) {
			t.Fatalf("%s replies %s, and has damaged the value", write, got)
		}
	}
	if g.IntN(3) > 0 {
		h.Engine.KS.Commit(h.Journal)
		return
	}
	h.Engine.KS.Rollback(h.Journal)
	if after := h.Snapshot(); after != initial {
		t.Fatalf("after a rollback:\n got %s\nwant %s", after, initial)
	}
}

func isValid(h *enginetest.Harness) bool {
	return makers[h.Engine.KS.Kind(h.Record("k"))].Bytes(stored(h))
}
