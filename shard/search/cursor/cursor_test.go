package cursor

import (
	"fmt"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/expr"
	"github.com/troupedb/troupe/shard/search/pipeline"
	"github.com/troupedb/troupe/shard/search/schema"
)

var def = &schema.Index{ID: 1, Name: "i", Prefixes: []string{"a", "b"}}

// newCursor returns a cursor with the numbers from 1 to 9, which expires after a second.
func newCursor(id ID) *Cursor {
	result := &pipeline.Result{}
	for i := range 10 {
		result.Rows = append(result.Rows, pipeline.Row{expr.Number(float64(i))})
	}
	options := pipeline.CursorOptions{Count: 1, MaxIdleMillis: 1000}
	c, _ := New(id, def.Name, def, result, options, &call.DefaultSettings)
	return c
}

func at(now time.Duration) Access {
	return Access{ID: 1, Index: "i", Now: now, MayRead: func(string) bool { return true }}
}

func want[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func TestIDs(t *testing.T) {
	id := NewID(topology.MaxMembers, 1<<64-1)
	want(t, id.Node(), topology.MaxMembers)
	want(t, id, 1<<53-1)
	want(t, NewID(0, 0), 1)
}

func TestReadsKeepCursorOpenAndFreeItsMemory(t *testing.T) {
	var table Table
	want(t, table.Add(newCursor(1), 0, 0), nil)
	for i, step := range []struct {
		count int
		rows  string
		next  ID
	}{{0, "[[1]]", 1}, {3, "[[2] [3] [4]]", 1}, {0, "[[5] [6] [7]]", 1}, {2, "[[8] [9]]", 1}, {0, "[]", 0}} {
		before := table.Bytes()
		page, err := table.Read(at(time.Duration(i)*time.Second), step.count)
		want(t, err, nil)
		want(t, fmt.Sprint(page.Result.Rows), step.rows)
		want(t, page.Next, step.next)
		want(t, table.Bytes() < before, true)
	}
	want(t, table.Bytes(), 0)
}

func TestRefusalsLeaveCursorUntilItExpires(t *testing.T) {
	var table Table
	want(t, table.Add(newCursor(1), 0, 0), nil)
	otherIndex, restricted := at(0), at(0)
	otherIndex.Index, restricted.MayRead = "j", func(prefix string) bool { return prefix == "a" }
	want[error](t, table.Delete(otherIndex), ErrNotFound)
	want[error](t, table.Delete(restricted), ErrDenied)
	want[error](t, table.Delete(at(2*time.Second)), ErrNotFound)
	want(t, table.Expire(time.Second), 0)
	want(t, table.Expire(2*time.Second), 1)
	want(t, table.Bytes(), 0)
}

func TestLimits(t *testing.T) {
	var table Table
	for id := range ID(call.DefaultSettings.MaxCursors) {
		want(t, table.Add(newCursor(1+id), 0, 0), nil)
	}
	full := table.Bytes()
	want(t, table.Add(newCursor(999), 0, 0).Error(), "INDEX_CURSOR_LIMIT of 128 has been reached for an index")
	want(t, table.Add(newCursor(1), 0, 2*full), nil) // A call is run again.
	want[error](t, table.Add(newCursor(1), 0, 2*full-1), ErrNoRoom)
	want(t, table.Add(newCursor(999), time.Minute, full), nil)
	want(t, table.Counts()[def.ID], 1)
}
