package txn

import (
	"bytes"
	"testing"
)

func TestPreparedEntriesReuseMemory(t *testing.T) {
	var primary, replica Tables
	entry := samplePrepared(1)
	undo := appendID([]byte{opUndo}, entry.ID)
	allocs := testing.AllocsPerRun(10, func() {
		if replica.Apply(primary.prepare(&entry), nil) != nil || !equalTables(&primary, &replica) {
			t.Fatal("the operation does not reproduce the entry")
		}
		if primary.Apply(undo, nil) != nil || replica.Apply(undo, nil) != nil {
			t.Fatal("the entry cannot be undone")
		}
	})
	if allocs != 0 {
		t.Errorf("a transaction takes %v allocations", allocs)
	}
}

func TestChangesOutliveTheirEntry(t *testing.T) {
	var tables Tables
	first, second := samplePrepared(1), samplePrepared(2)
	second.Changes = bytes.ToUpper(first.Changes)
	tables.prepare(&first)
	changes := tables.Changes(first.ID)
	tables.deletePrepared(first.ID)
	tables.prepare(&second)
	if !bytes.Equal(changes, first.Changes) {
		t.Errorf("the changes have become %q", changes)
	}
}

func TestSpareBuffersAreBounded(t *testing.T) {
	for _, size := range []int{1, maxSpareBytes / 4, 2 * maxSpareBytes} {
		var tables Tables
		for seq := range uint64(2 * maxSpareBuffers) {
			entry := samplePrepared(seq + 1)
			entry.Changes = make([]byte, size)
			tables.prepare(&entry)
		}
		tables.DropPrepared()
		total := 0
		for _, b := range tables.prepared.spare {
			total += cap(b)
		}
		if n := len(tables.prepared.spare); n > maxSpareBuffers || total > maxSpareBytes {
			t.Errorf("after entries of %d bytes, %d spare buffers have %d bytes", size, n, total)
		}
		id := samplePrepared(1).ID
		tables.addDone(id)
		tables.trimDone(&Progress{Next: samplePrepared(2).ID})
		if tables.prepared.spare != nil {
			t.Error("empty tables keep spare buffers")
		}
	}
}
