package server

import "testing"

func TestShardsFor(t *testing.T) {
	for nodes, want := range map[int]int{0: 16, 4: 16, 5: 32, 16: 64, 40: 256, 5000: maxShards} {
		if got := ShardsFor(nodes); got != want {
			t.Errorf("%d nodes: got %d shards, want %d", nodes, got, want)
		}
	}
}
