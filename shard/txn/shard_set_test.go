package txn

import (
	"errors"
	"maps"
	"testing"

	"pgregory.net/rapid"

	"github.com/troupedb/troupe/shard/slot"
)

func TestShardSetRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		highest := rapid.SampledFrom([]int{15, 255, slot.Count - 1}).Draw(t, "highest")
		want := rapid.MapOf(rapid.IntRange(0, highest), rapid.SampledFrom([]uint64{1, 2, 1 << 40})).Draw(t, "epochs")
		var shards []ShardEpoch
		for shard, epoch := range want {
			shards = append(shards, ShardEpoch{shard, epoch})
		}
		decoded, err := AppendShardSet(nil, shards).decode()
		got := map[int]uint64{}
		for _, s := range decoded {
			got[s.Shard] = s.Epoch
		}
		if err != nil || len(decoded) != len(want) || !maps.Equal(got, want) {
			t.Fatalf("decode returned %v, %v; want %v", decoded, err, want)
		}
	})
}

func TestShardSetIsCompact(t *testing.T) {
	var shards []ShardEpoch
	for i := range 256 {
		shards = append(shards, ShardEpoch{Shard: i, Epoch: uint64(1 + i%2)})
	}
	if size := len(AppendShardSet(nil, shards)); size > 80 {
		t.Errorf("256 shards in two epochs take %d bytes", size)
	}
}

func TestMalformedShardSet(t *testing.T) {
	for name, set := range map[string]ShardSet{
		"truncated group":  {1, 1},
		"truncated bitmap": {1, 1, 2, 1},
		"unknown shard":    appendBytes(appendShardEpoch(nil, ShardEpoch{slot.Count - 1, 1}), []byte{3}),
	} {
		if _, err := set.decode(); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: got %v, want ErrMalformed", name, err)
		}
	}
}
