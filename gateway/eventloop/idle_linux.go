package eventloop

import (
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A busy loop keeps its P (Go scheduler slot) while it waits, and a busy nested loop has its outer loop watched by a
// timer. Both pay off under load, but an idle node still receives a few dozen heartbeats per second. The Go runtime's
// monitor thread sleeps only while no P is in use, so it would wake about 60 times after each of them. A loop therefore
// tracks whether it is idle, and then uses neither optimization.

const (
	// idleWait is the length of a wait after which a loop counts as idle.
	idleWait = rawWaitMillis * time.Millisecond
	// busyWaits is the number of consecutive shorter waits after which it counts as busy again. It exceeds the number
	// of iterations that one round of heartbeats and acknowledgements causes.
	busyWaits = 16
)

// activity classifies a loop as idle or busy by the lengths of its blocking waits. The zero value is idle.
type activity struct{ shortWaits int }

func (a *activity) idle() bool { return a.shortWaits < busyWaits }

func (a *activity) setIdle() { a.shortWaits = 0 }

func (a *activity) recordWait(d time.Duration) {
	if d >= idleWait {
		a.setIdle()
	} else if a.idle() {
		a.shortWaits++
	}
}

// epollWaitIdle is like unix.EpollWait, but gives up the goroutine's P at once. In a regular system call, the goroutine
// keeps it until the monitor thread takes it away, which is after 10 ms if the process has nothing else to do. events
// must not be empty. The stack must not grow between the two calls to the runtime.
//
//go:nosplit
//go:norace
func epollWaitIdle(epfd int, events []unix.EpollEvent, millis int) (int, error) {
	first := unsafe.Pointer(&events[0])
	entersyscallblock()
	n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(epfd), uintptr(first), uintptr(len(events)),
		uintptr(millis), 0, 0)
	exitsyscall()
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// The runtime keeps these two functions available to other packages; see https://go.dev/issue/67401.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()
