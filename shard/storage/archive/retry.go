package archive

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/troupedb/troupe/shard/storage/objectstore"
)

// WithRetries returns the same archive, but repeats each read that fails, so that one failure among thousands of
// requests does not end a long task.
func (a *Archive) WithRetries() *Archive { return New(retryingStore{a.store}) }

// The delay between two attempts doubles from minRetryDelay until it would exceed maxRetryDelay.
const minRetryDelay, maxRetryDelay = 50 * time.Millisecond, time.Second

type retryingStore struct{ objectstore.Store }

// Get implements objectstore.Store.
func (s retryingStore) Get(ctx context.Context, name string) ([]byte, error) {
	for delay := minRetryDelay; ; delay *= 2 {
		object, err := s.Store.Get(ctx, name)
		final := errors.Is(err, fs.ErrNotExist) || errors.Is(err, objectstore.ErrTooLarge) || delay > maxRetryDelay
		if err == nil || final {
			return object, err
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return nil, err
		}
	}
}
