package glob_test

import (
	"math/rand/v2"
	"testing"

	"github.com/troupedb/troupe/shard/data/glob"
)

func TestCompiledPatternAgreesWithMatch(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	word := func(alphabet string) []byte {
		b := make([]byte, random.IntN(9))
		for i := range b {
			b[i] = alphabet[random.IntN(len(alphabet))]
		}
		return b
	}
	for range 300000 {
		pattern, s, budget := word(`aaab****??[]^-\`), word(`aaaabb*]\`), random.IntN(60)
		compiled := glob.Compile(pattern)
		if got := compiled.Match(s, &budget); budget >= 0 && got != glob.Match(pattern, s, false) {
			t.Fatalf("%q against %q: got %v", pattern, s, got)
		}
	}
}
