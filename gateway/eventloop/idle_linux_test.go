package eventloop

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func TestHeartbeatsLeaveALoopIdle(t *testing.T) {
	var a activity
	for range 3 {
		a.recordWait(idleWait)
		for range busyWaits - 1 {
			a.recordWait(idleWait / 2)
		}
		if !a.idle() {
			t.Fatal("a short burst of events made the loop busy")
		}
	}
	a.recordWait(0)
	if a.idle() {
		t.Error("a steady stream of events left the loop idle")
	}
	a.recordWait(idleWait)
	if !a.idle() {
		t.Error("a long wait left the loop busy")
	}
}

// The garbage collector must be able to stop the world and scan the stack of a goroutine in epollWaitIdle.
func TestEpollWaitIdle(t *testing.T) {
	d, err := NewEpoll(Options{Loops: 1}, &harness{}, keepAlive)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	for range busyWaits / 2 {
		runtime.GC()
		ran := make(chan struct{})
		d.loops[0].post(func() { close(ran) })
		<-ran
	}
	if _, err := epollWaitIdle(-1, make([]unix.EpollEvent, 1), 0); err != unix.EBADF {
		t.Errorf("waiting on a bad descriptor returned %v", err)
	}
}
