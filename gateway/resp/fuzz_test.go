package resp

import (
	"math/rand"
	"slices"
	"testing"
)

// maxFuzzStreamLen limits the length of a fuzzed stream, because the model takes quadratic time. It is well above all
// the limits in smallLimits.
const maxFuzzStreamLen = 4096

// FuzzParser checks that the parser never panics or consumes more than its input, and that it agrees with the model
// whether a stream arrives whole, byte by byte or split at random.
func FuzzParser(f *testing.F) {
	for i, c := range streamCases {
		if len(c.in) <= maxSplitStreamLen {
			f.Add([]byte(c.in), int64(i), c.unauth, i%2 == 0)
		}
	}
	f.Fuzz(func(t *testing.T, stream []byte, seed int64, unauth, small bool) {
		if len(stream) > maxFuzzStreamLen {
			return
		}
		lim := DefaultLimits()
		lim.Unauthenticated = unauth
		if small {
			lim = smallLimits(unauth)
		}
		want := model(stream, &lim)
		diff(t, "whole", feed(stream, &lim), want)
		rng := rand.New(rand.NewSource(seed))
		cuts := make([]int, rng.Intn(8))
		for i := range cuts {
			cuts[i] = rng.Intn(len(stream) + 1)
		}
		slices.Sort(cuts)
		diff(t, "cut", feed(stream, &lim, cuts...), want)
		if len(stream) <= maxSplitStreamLen {
			diff(t, "byte by byte", feed(stream, &lim, everyByte(stream)...), want)
		}
	})
}
