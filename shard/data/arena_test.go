package data

import (
	"runtime"
	"testing"
)

// An arena can be used again after Close, and the garbage collector must not release its pages while it is reachable.
func TestReusedArenaKeepsItsPages(t *testing.T) {
	a := NewArena()
	defer a.Close()
	a.Close()
	r := a.Alloc(0, []byte("key"), 0, 0)
	for range 3 { // Cleanups run in no particular order, so one round does not show that all of them have run.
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
