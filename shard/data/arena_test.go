package data

import (
	"runtime"
	"testing"
)

// TestReusedArenaKeepsItsPages verifies that an arena can be reused after Close, and that the garbage collector does
// not release its pages while it is still reachable.
func TestReusedArenaKeepsItsPages(t *testing.T) {
	a := NewArena()
	defer a.Close()
	a.Close()
	r := a.Alloc(0, []byte("key"), 0, 0)
	for range 3 { // Cleanups run in no particular order, so one GC cycle may not run all of them.
		done := make(chan struct{})
		runtime.AddCleanup(new([64]byte), func(done chan struct{}) { close(done) }, done)
		runtime.GC()
		<-done
	}
	if len(a.resources.base) == 0 {
		t.Fatal("the arena's pages were released while it was in use")
	}
	if got := string(a.Key(r)); got != "key" {
		t.Errorf("the record's key is %q, want %q", got, "key")
	}
}
