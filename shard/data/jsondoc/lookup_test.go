package jsondoc

import (
	"strconv"
	"testing"
)

func TestIndexWithCollidingNames(t *testing.T) {
	var first, second []byte
	for seen := map[uint32][]byte{}; first == nil; seen[hashName(second)] = second {
		second = []byte(strconv.Itoa(len(seen)))
		first = seen[hashName(second)]
	}
	index := nameIndex{byHash: map[uint32]int32{}, collided: map[string]int32{}}
	index.add(first, 0)
	for position := range 4 {
		index.add(second, position+1)
		a, _ := index.find(first)
		b, _ := index.find(second)
		if a != position || b != position+1 {
			t.Fatalf("got the positions %d and %d, want %d and the next", a, b, position)
		}
		index.remove(first)
		first, second = second, first
	}
}
