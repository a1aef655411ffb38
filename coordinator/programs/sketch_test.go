package programs

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sketch"
	"github.com/troupedb/troupe/shard/types/tdigest"
)

// newSketchNode returns a node with the count-min sketches a and b and the t-digests c and d.
func newSketchNode(t *testing.T, bytesPerStep int) *largeNode {
	n := newLargeNode(t)
	n.env.Chunks.BytesPerStep = bytesPerStep
	for _, line := range []string{
		"CMS.INITBYDIM a 31 3", "CMS.INITBYDIM b 31 3", "TDIGEST.CREATE c", "TDIGEST.CREATE d",
	} {
		n.expect(line, "+OK")
	}
	for i := range 20 {
		n.do(fmt.Sprint("CMS.INCRBY a ", i, " 3"))
		n.do(fmt.Sprint("CMS.INCRBY b ", i*i, " 5"))
		n.do(fmt.Sprint("TDIGEST.ADD c ", i))
		n.do(fmt.Sprint("TDIGEST.ADD d ", i*i))
	}
	return n
}

func (n *largeNode) sketches() string {
	return string(slices.Concat(n.value(0, "a"), n.value(0, "b"), n.value(0, "c"), n.value(0, "d")))
}

var sketchMerges = []string{
	"CMS.MERGE a 3 b a b WEIGHTS 1 2 3", "TDIGEST.MERGE c 2 d c COMPRESSION 150",
	"CMS.MERGE a 2 a b WEIGHTS 9 -1", // Some counters would be negative.
	"EVAL redis.call('CMS.MERGE','a',2,'a','b') return redis.call('TDIGEST.MERGE','c',1,'d')",
}

func TestSketchMergesInChunks(t *testing.T) {
	for _, line := range sketchMerges {
		whole := newSketchNode(t, testChunk)
		want := whole.doIn("inline", line)
		for _, mode := range largeModes {
			n := newSketchNode(t, 70)
			if got := n.doIn(mode, line); got != want || n.sketches() != whole.sketches() {
				t.Errorf("%s, %s: got %s, want %s and the same values", line, mode, got, want)
			}
		}
	}
}

// TestSketchMergesAreAtomic fails each round of a merge in turn.
func TestSketchMergesAreAtomic(t *testing.T) {
	for _, line := range sketchMerges[:2] {
		n, merged := newSketchNode(t, 70), newSketchNode(t, 70)
		merged.expect(line, "+OK")
		before := n.sketches()
		for failing, got := 1, ""; got != "+OK"; failing++ {
			if n.sketches() != before || failing > 100 {
				t.Fatalf("%s: failing round %d yields %s, and has left a change or never ends", line, failing-1, got)
			}
			rounds := 0
			n.failRound = func(*engine.SagaRequest) bool {
				rounds++
				return rounds >= failing
			}
			got = n.doIn("remote", line)
		}
		if n.sketches() != merged.sketches() {
			t.Errorf("%s has the wrong result", line)
		}
	}
}

func TestCostlySketchMergesAreRefused(t *testing.T) {
	n := newSketchNode(t, testChunk)
	n.expect("TDIGEST.MERGE c 5000"+strings.Repeat(" d", 5000)+" COMPRESSION 80000", "-"+string(sketch.ErrTooMuchWork))
	n.expect("TDIGEST.MERGE c 1 d COMPRESSION 80001",
		"-"+string(tdigest.ErrResultTooLarge)+": compression must be at most 80000; nothing was done")
	n.config.MaxBulkLen = 1 << 20
	n.expect("TDIGEST.MERGE c 1 d COMPRESSION 80000", "-"+string(tdigest.ErrResultTooLarge)+"; nothing was done")
}

func TestRepeatedSketchesNeedNoMoreReads(t *testing.T) {
	for command, source := range map[string]string{"CMS.MERGE a ": " b", "TDIGEST.MERGE c ": " d"} {
		rounds := func(repeats int) (count int) {
			n := newSketchNode(t, 70)
			n.failRound = func(*engine.SagaRequest) bool {
				count++
				return false
			}
			if got := n.doIn("remote", fmt.Sprint(command, repeats, strings.Repeat(source, repeats))); got != "+OK" {
				t.Fatal(got)
			}
			return count
		}
		if once, often := rounds(1), rounds(200); often > 3*once { // A digest of more observations is longer.
			t.Errorf("%stakes %d rounds for one source, and %d if it is repeated", command, once, often)
		}
	}
}

func TestCountMinMergeAddsWeightsOfRepeatedSource(t *testing.T) {
	n := newLargeNode(t)
	n.do("CMS.INITBYDIM k 100000 1")
	n.do("CMS.INCRBY k x 1")
	n.expect("CMS.MERGE k 5000"+strings.Repeat(" k", 5000), "+OK")
	n.expect("CMS.MERGE k 2 k k WEIGHTS -1 3", "+OK")
	n.expect("CMS.QUERY k x", "*1 :10000")
}

func TestCountMinMergeNeedsMemoryForUndoing(t *testing.T) {
	n := newLargeNode(t)
	n.do("CMS.INITBYDIM k 3000000 1")
	n.do("CMS.INCRBY k x 1")
	n.config.MaxMemory = 1
	n.env.Shards.Memory.SetLimit(1)
	if got := n.doIn("remote", "CMS.MERGE k 2 k k"); got != "-"+string(reply.ErrCallMemory) {
		t.Errorf("got %s, want OOM", got)
	}
	n.expect("CMS.QUERY k x", "*1 :1")
}
