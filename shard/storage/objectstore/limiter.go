package objectstore

import "context"

// maxRunning limits a store's operations in progress, and with them the threads and the memory that a file system or a
// server can tie up when it hangs.
const maxRunning = 32

// limiter has a value for each operation in progress. Its capacity is maxRunning.
type limiter chan struct{}

// interruptibly runs f on another goroutine and abandons it when ctx is done, because a call to a network file system
// can block indefinitely.
func interruptibly[T any](ctx context.Context, running limiter, f func() (T, error)) (zero T, _ error) {
	select {
	case running <- struct{}{}:
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
	var result T
	done := make(chan error, 1)
	go func() {
		defer func() { <-running }()
		var err error
		result, err = f()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
}
