package replication

import (
	"bytes"
	"testing"
)

// Records returned by a backlog may still be queued for a socket, so their memory must not be reused as the backlog
// advances.
func TestBacklogDoesNotReuseSharedMemory(t *testing.T) {
	var b backlog
	add := func(n byte) { b.add(bytes.Repeat([]byte{n}, backlogChunk), uint64(n)*backlogChunk, 2*backlogChunk) }
	add(1)
	add(2)
	shared, _ := b.since(0)
	for n := range byte(4) {
		add(3 + n)
	}
	for i, p := range shared {
		if p.records[0] != byte(i+1) {
			t.Errorf("chunk %d was overwritten by chunk %d", i+1, p.records[0])
		}
	}
}
