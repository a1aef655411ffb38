package objectstore

import (
	"context"
	"time"
)

// MaxRunning limits a store's operations in progress, and with them the threads and the memory that a file system or a
// server can tie up when it hangs.
const MaxRunning = 32

// Limiter has a value for each operation in progress. Its capacity is MaxRunning.
type Limiter chan struct{}

// Interruptibly runs f on another goroutine and abandons it when ctx is done, because a call to a network file system
// can block indefinitely.
func Interruptibly[T any](ctx context.Context, running Limiter, f func() (T, error)) (zero T, _ error) {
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

// changeGrace is how long a change that has started may still take once its context is done.
const changeGrace = 3 * time.Second

// changeInterruptibly is like Interruptibly, but gives f changeGrace to finish. Unless the file system hangs, a
// directory therefore does not change after the node that uses it has stopped.
func changeInterruptibly(ctx context.Context, running Limiter, f func() error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	delayed, abandon := context.WithCancelCause(context.WithoutCancel(ctx))
	defer abandon(nil)
	stop := context.AfterFunc(ctx, func() {
		select {
		case <-time.After(changeGrace):
			abandon(context.Cause(ctx))
		case <-delayed.Done():
		}
	})
	defer stop()
	_, err := Interruptibly(delayed, running, func() (struct{}, error) { return struct{}{}, f() })
	return err
}
