package array

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/shadow"
	"pgregory.net/rapid"
)

// templates describes the random commands. A lower-case word is replaced with one of its samples, and one that ends
// with "+" with several.
var templates = strings.Split("ARSET index value+|ARSET index value+|ARMSET index value index value|ARINSERT value+|"+
	"ARRING size value+|ARRING size value|ARSEEK index|ARDEL index+|ARDELRANGE index index|"+
	"ARDELRANGE index index index index|ARGET index|ARMGET index+|ARGETRANGE index index|ARSCAN index index|"+
	"ARSCAN index index LIMIT size|ARLEN|ARCOUNT|ARNEXT|ARLASTITEMS size|ARLASTITEMS size REV|"+
	"AROP index index operation|AROP 0 70 operation|AROP index index MATCH value|"+
	"ARGREP bound bound predicate pattern|ARGREP bound bound predicate pattern option predicate pattern option|"+
	"ARGREP - + predicate pattern LIMIT size option", "|")

var samples = map[string][]string{
	"index": strings.Fields(`0 0 0 1 1 2 2 3 4 5 6 7 9 12 63 64 70 4095 5000 9223372036854775807 18446744073709551613
		18446744073709551614 18446744073709551615 -1 +2`),
	"bound": strings.Fields("- - + + 0 2 5 100 18446744073709551614"),
	"size":  strings.Fields("1 2 3 3 4 5 5 8 100 9223372036854775807 0"),
	"value": append(strings.Fields(`a b Ab abc 1 -7 12 0.1 0.03 2.5 -0.0 1e30 -1e30 1e4932 inf -inf nan 0x10 007
		9223372036854775807 -9223372036854775808 9223372036854775808`), "", strings.Repeat("long", 20)),
	"operation": strings.Fields("SUM SUM MIN MAX AND OR XOR USED"),
	"predicate": strings.Fields("EXACT MATCH GLOB RE"),
	"pattern":   strings.Fields("a ab AB b* ^a [0-9] . 1 ?b*"),
	"option":    strings.Fields("AND OR NOCASE WITHVALUES"),
}

// DrawCommand returns a random command on the key "a" or "b".
func DrawCommand(t *rapid.T) []string {
	words := strings.Fields(rapid.SampledFrom(templates).Draw(t, "template"))
	args := []string{words[0], rapid.SampledFrom([]string{"a", "a", "b"}).Draw(t, "key")}
	for _, word := range words[1:] {
		switch name, several := strings.CutSuffix(word, "+"); {
		case samples[name] == nil:
			args = append(args, word)
		case several:
			args = append(args, rapid.SliceOfN(rapid.SampledFrom(samples[name]), 1, 9).Draw(t, name)...)
		default:
			args = append(args, rapid.SampledFrom(samples[name]).Draw(t, name))
		}
	}
	return args
}

func contents(h *enginetest.Harness) (text string) {
	for _, key := range []string{"a", "b"} {
		text += h.Do(fmt.Sprint("ARSCAN ", key, " 0 ", maxIndex)) + h.Do("ARNEXT "+key) + h.Do("ARINFO "+key+" FULL")
	}
	return text + h.Snapshot()
}

// TestRecordAndRollback verifies that after any sequence of commands, a replica that applies the records matches the
// primary, and rollback restores the original state.
func TestRecordAndRollback(t *testing.T) {
	outer := t
	rapid.Check(t, func(t *rapid.T) {
		replica := shadow.New(&keyspace.Makers{Kind: Type.Maker}, func(diff string) { t.Fatal(diff) })
		h := enginetest.New(outer, Commands, func(o *engine.Options) { o.Shadow = replica })
		run := func() {
			for range rapid.IntRange(0, 30).Draw(t, "commands") {
				h.DoArgs(DrawCommand(t)...)
			}
		}
		run()
		before := contents(h)
		var j keyspace.Journal
		h.Journal = &j
		run()
		h.Journal = nil
		h.Engine.KS.Rollback(&j)
		replica.Compare()
		if got := contents(h); got != before {
			t.Fatalf("after rollback\n%.3000s\nbefore\n%.3000s", got, before)
		}
	})
}

func TestMemoryIsCharged(t *testing.T) {
	h := enginetest.New(t, Commands)
	h.Expect("ARSET k 0 a", ":1")
	footprint := h.Engine.KS.Arena.Footprint
	before := footprint()
	for i := range 1000 {
		h.DoArgs("ARSET", "k", fmt.Sprint(uint64(i+1)<<50), strings.Repeat("x", 1000))
	}
	if grown := footprint() - before; grown < 1000_000 || grown > 1500_000 {
		t.Errorf("a megabyte of elements was charged as %d bytes", grown)
	}
	h.Expect(fmt.Sprint("ARDELRANGE k 1 ", maxIndex), ":1000")
	if after := footprint(); after != before {
		t.Errorf("the footprint is %d bytes after the deletion, and was %d", after, before)
	}
}

func TestExpensivePatternsAreRefused(t *testing.T) {
	h, random := enginetest.New(t, Commands), rand.New(rand.NewPCG(1, 1))
	text := make([]byte, 100_000)
	for i := range text {
		text[i] = "ab"[random.IntN(2)]
	}
	h.DoArgs("ARSET", "k", "0", string(text))
	for _, pattern := range []string{"((a{255}){255}){255}", "a(.{255}){8}c"} {
		h.Expect("ARGREP k - + RE "+pattern, "-"+string(errTooComplex))
	}
	// These patterns are expensive for some matchers, but must be accepted.
	for _, pattern := range []string{"a[ab]{20}c", "(a|b|ab|ba)*c", strings.Repeat("c|", 1023) + "cc"} {
		h.Expect("ARGREP k - + RE "+pattern, "*0")
	}
	if got := h.Do("ARGREP k - + GLOB *" + strings.Repeat("?", 600) + "*"); !strings.Contains(got, "too complex") {
		t.Errorf("a complex glob pattern got %q", got)
	}
}

func TestInfoDescribesTheTree(t *testing.T) {
	h := enginetest.New(t, Commands)
	h.Expect("ARINSERT k 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15", ":15")
	h.Expect("ARMSET k 5000 a 5001 b 5002 c 1000000 d", ":4")
	h.Expect("ARINFO k FULL", "*24 $5 count :20 $3 len :1000001 $17 next-insert-index :16 $6 slices :3 "+
		"$14 directory-size :4 $17 super-dir-entries :1 $10 slice-size :4096 $12 dense-slices :1 "+
		"$13 sparse-slices :2 $14 avg-dense-size $2 64 $14 avg-dense-fill $4 0.25 $15 avg-sparse-size $1 2")
}
