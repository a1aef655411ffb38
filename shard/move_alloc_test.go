package shard_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

// TestExportAllocatesLittle verifies that an export allocates about as much as it sends. This matters because garbage
// collection delays clients more than the move itself does.
func TestExportAllocatesLittle(t *testing.T) {
	slowtest.Skip(t)
	m := newShardFixture(t, 1)
	value := strings.Repeat("v", 64)
	for i := range 20000 {
		m.do([]string{"SET", fmt.Sprintf("key:%012d", i), value})
	}
	e := m.source.Engine
	e.BeginExport(7)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	sent := 0
	for {
		chunk, _ := e.ExportChunk(7, 64<<10)
		if sent += len(chunk); len(chunk) == 0 {
			break
		}
	}
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; sent < 20000*len(value) || got > 3*uint64(sent) {
		t.Errorf("allocated %d bytes to send %d", got, sent)
	} else {
		t.Logf("%.2f bytes allocated per byte sent", float64(got)/float64(sent))
	}
}
