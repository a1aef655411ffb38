package evict_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/evict"
	"pgregory.net/rapid"
)

// TestPoolKeepsBestCandidates verifies that the pool holds the sixteen best candidates that were offered and not
// popped.
func TestPoolKeepsBestCandidates(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var p evict.Pool
		var want []uint64
		for i, score := range rapid.SliceOfN(rapid.Uint64Range(0, 40), 0, 200).Draw(t, "scores") {
			if score > 35 {
				c, ok := p.PopBest()
				if ok != (len(want) > 0) {
					t.Fatalf("step %d: ok = %v, want %v", i, ok, want)
				}
				if ok {
					if best := want[len(want)-1]; c.Score != best || string(c.Name) != fmt.Sprint("key", best) {
						t.Fatalf("step %d: got score %d and name %q, want score %d", i, c.Score, c.Name, best)
					}
					want = want[:len(want)-1]
				}
				continue
			}
			name := fmt.Append(nil, "key", score)
			p.Offer(evict.Candidate{Score: score, Name: name})
			clear(name)
			want = append(want, score)
			slices.Sort(want)
			want = want[max(0, len(want)-16):]
		}
	})
}
