package array

import (
	"bytes"
	"math"
	"strconv"
	"testing"

	"github.com/troupedb/troupe/shard/data/sparse"
	"github.com/troupedb/troupe/shard/reply"
	"pgregory.net/rapid"
)

// TestBlocksMatchElements verifies that aggregating whole blocks gives the same reply as adding one element at a time.
func TestBlocksMatchElements(t *testing.T) {
	const length = 200
	integers := func(limit int64) *rapid.Generator[string] {
		return rapid.Map(rapid.Int64Range(-limit/8, limit), func(n int64) string { return strconv.FormatInt(n, 10) })
	}
	rare := rapid.OneOf(integers(math.MaxInt64), rapid.StringMatching(`[-+0-9/:.e\x00°]{0,9}`),
		rapid.StringMatching(`1{70}`))
	rapid.Check(t, func(t *rapid.T) {
		var a sparse.Array
		common := rapid.SampledFrom([]*rapid.Generator[string]{
			integers(999), integers(1e9), integers(2 * maxSummand), rapid.Just(strconv.FormatInt(maxSummand, 10)),
		}).Draw(t, "common")
		for i := 0; i < length; i += rapid.SampledFrom([]int{1, 1, 1, 2}).Draw(t, "step") {
			a.Set(uint64(i), []byte(common.Draw(t, "value")))
		}
		index := rapid.Uint64Range(0, length)
		for range rapid.IntRange(0, 3).Draw(t, "exceptions") {
			a.Set(index.Draw(t, "index"), []byte(rare.Draw(t, "exception")))
		}
		for _, r := range [][2]uint64{{0, length}, {length, 0}, {index.Draw(t, "first"), index.Draw(t, "last")}} {
			for op := opSum; op <= opXor; op++ {
				var got, want reply.Writer
				blocks, elements := aggregate{op: op}, aggregate{op: op}
				a.EachBlock(r[0], r[1], blocks.addBlock)
				a.Each(r[0], r[1], elements.add)
				blocks.write(&got)
				elements.write(&want)
				if !bytes.Equal(got.Buf, want.Buf) {
					t.Fatalf("%s of %v: got %q, want %q", operationNames[op], r, got.Buf, want.Buf)
				}
			}
		}
	})
}
