// Package reaper makes the processes that a test starts end with the test binary.
//
// Cleanup functions cannot ensure that, because they do not run after a timeout, a signal or a panic in another
// goroutine. A parent-death signal or a process group would miss the nodes of `troupe dev` and of --daemonize, which
// are not children of the test and leave its process group.
//
// The test binary therefore creates a pipe. It holds the only write end, and all of its descendants inherit the read
// end. A separate process, the reaper, waits until the write end is closed, and then kills every process that still has
// the pipe open. This needs /proc, so the package does nothing on systems other than Linux.
package reaper

import (
	"fmt"
	"sync"
)

var once sync.Once

// Start starts the reaper, unless it is already running. It covers all processes that are started afterwards, and their
// descendants. Call it from TestMain or from the helper that starts processes. It panics if the reaper cannot start.
func Start() {
	once.Do(func() {
		if err := start(); err != nil {
			panic(fmt.Errorf("start the reaper: %w", err))
		}
	})
}
