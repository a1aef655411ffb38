package resp

import (
	"bytes"
	"math/rand"
	"slices"
	"testing"

	"github.com/tidwall/redcon"
)

// maxFuzzStreamLen limits the length of a fuzzed stream, because the model takes quadratic time. It is well above all
// the limits in smallLimits.
const maxFuzzStreamLen = 4096

// FuzzParser checks that the parser never panics or consumes more than its input, and that it agrees with the model
// whether a stream arrives whole, byte by byte or split at random. redcon is a second, independent oracle.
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
		compareWithRedcon(t, stream, &lim)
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

// compareWithRedcon checks that redcon finds the same arguments and the same end in each multibulk that the parser
// accepts. It sees no other input, because it panics on some invalid lengths and splits inline commands differently.
func compareWithRedcon(t *testing.T, stream []byte, lim *Limits) {
	t.Helper()
	var p Parser
	stream = bytes.Clone(stream) // the parser unquotes inline commands in place
	for {
		args, n, err := p.Next(stream, lim)
		if err != nil || len(args) == 0 {
			return
		}
		request, got := stream[:n], copyArgs(args)
		stream = stream[n:]
		if request[0] != '*' {
			continue
		}
		_, want, _, rest, redconErr := redcon.ReadNextCommand(request, nil)
		if len(want) == 0 && !bytes.Equal(request, encode(got...)) {
			continue // Unlike redcon, Redis skips empty commands and does not check the bytes of a line break.
		}
		if !slices.Equal(got, copyArgs(want)) || len(rest) > 0 {
			t.Errorf("%q: got %q, but redcon finds %q followed by %q (error %v)", request, got, want, rest,
				redconErr)
		}
	}
}
