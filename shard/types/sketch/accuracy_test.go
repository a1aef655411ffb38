package sketch_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/enginetest"
)

const streamLen = 100_000

// addSkewed counts a stream with a Zipf distribution, in which item 0 is the most frequent. It returns the true counts.
func addSkewed(h *enginetest.Harness, incrby string) map[string]int {
	zipf, counts := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.1, 1, 1e6), map[string]int{}
	for range streamLen {
		item := fmt.Sprint(zipf.Uint64())
		counts[item]++
		h.DoArgs(incrby, "k", item, "1")
	}
	return counts
}

// number runs a command and returns the number with which its reply ends.
func number(t *testing.T, h *enginetest.Harness, args ...string) float64 {
	got := h.DoArgs(args...)
	x, err := strconv.ParseFloat(got[strings.LastIndexAny(got, " :")+1:], 64)
	if err != nil {
		t.Fatalf("%s replies %s", args, got)
	}
	return x
}

func TestCountMinErrorBound(t *testing.T) {
	h := newHarness(t)
	h.Do("CMS.INITBYPROB k 0.001 0.01")
	counts, outliers := addSkewed(h, "CMS.INCRBY"), 0
	for item, count := range counts {
		switch excess := number(t, h, "CMS.QUERY", "k", item) - float64(count); {
		case excess < 0:
			t.Fatalf("the estimate for %s is too low", item)
		case excess > 0.001*streamLen:
			outliers++
		}
	}
	if outliers > len(counts)/100 {
		t.Errorf("%d of %d estimates exceed the bound", outliers, len(counts))
	}
}

func TestTopKFindsFrequentItems(t *testing.T) {
	h := newHarness(t)
	h.Do("TOPK.RESERVE k 50 400 5 0.9")
	counts := addSkewed(h, "TOPK.INCRBY")
	for i := range 40 {
		item := strconv.Itoa(i)
		h.Expect("TOPK.QUERY k "+item, "*1 :1")
		if got, want := number(t, h, "TOPK.COUNT", "k", item), float64(counts[item]); got > want || got < 0.9*want {
			t.Errorf("item %s has the count %v instead of %v", item, got, want)
		}
	}
}

// TestTopKDecayRate checks how many occurrences it takes on average to win a bucket whose count is 4. With a decay of
// one half, that is 16+8+4+2, of which the last also counts for the winner.
func TestTopKDecayRate(t *testing.T) {
	const trials, want = 3000, 1000 - 30 + 1
	h, sum := newHarness(t), 0.0
	for i := range trials {
		key := strconv.Itoa(i)
		h.Do("TOPK.RESERVE " + key + " 1 1 1 0.5")
		h.Do("TOPK.INCRBY " + key + " a 4 b 1 b 1 b 8 b 990")
		sum += number(t, h, "TOPK.COUNT", key, "b")
	}
	if got := sum / trials; math.Abs(got-want) > 0.9 {
		t.Errorf("the mean count is %v, want %v", got, want)
	}
}

func TestDigestErrorBound(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for name, next := range map[string]func(i int) float64{
		"log-normal": func(int) float64 { return math.Exp(r.NormFloat64()) },
		"ascending":  func(i int) float64 { return float64(i) },
		"repeated":   func(int) float64 { return math.Round(50 * r.ExpFloat64()) },
	} {
		h, values := newHarness(t), make([]float64, streamLen)
		h.Do("TDIGEST.CREATE k COMPRESSION 200")
		for i := range values {
			values[i] = next(i)
			h.DoArgs("TDIGEST.ADD", "k", fmt.Sprint(values[i]))
		}
		slices.Sort(values)
		for _, q := range []float64{0.001, 0.01, 0.1, 0.5, 0.9, 0.99, 0.999} {
			tolerance := q * (1 - q) / 4
			low, high := values[int((q-tolerance)*streamLen)], values[int((q+tolerance)*streamLen)]
			if got := number(t, h, "TDIGEST.QUANTILE", "k", fmt.Sprint(q)); got < low || got > high {
				t.Errorf("%s: the quantile %v is %v, want %v to %v", name, q, got, low, high)
			}
		}
	}
}
