package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
)

// store is the object store of a cluster with backups. It is slow and fails at random until it is repaired. Partitions
// do not affect it, so a node that the others have given up can still write to it.
type store struct {
	objects objectstoretest.Memory
	delayed sync.WaitGroup // the requests that take effect after they have failed

	mu        sync.Mutex
	random    *rand.Rand
	repaired  bool
	downUntil time.Time
	hungUntil time.Time
	created   map[string]time.Time // when each object came to exist
}

func newStore(seed uint64) *store {
	return &store{random: rand.New(rand.NewPCG(seed, 2)), created: map[string]time.Time{}}
}

// fate is what happens to a request.
type fate int

const (
	succeeds        fate = iota
	fails                // without any effect
	losesReply           // takes effect, but fails
	takesEffectLate      // fails, and takes effect some seconds later
)

// nextFate returns the fate of a request, and how long the request and its reply each take.
func (s *store) nextFate() (fate, time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	latency := time.Duration(1+s.random.IntN(30)) * time.Millisecond
	switch n := s.random.IntN(200); {
	case time.Now().Before(s.hungUntil):
		return fails, time.Until(s.hungUntil)
	case s.repaired:
	case time.Now().Before(s.downUntil), n < 6:
		return fails, latency
	case n < 10:
		return losesReply, latency
	case n < 13:
		return takesEffectLate, latency
	case n < 19:
		return succeeds, 30 * latency
	case n == 19:
		s.downUntil = time.Now().Add(200 * latency)
	}
	return succeeds, latency
}

func (s *store) setRepaired(repaired bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.repaired = repaired
}

// hang leaves all requests unanswered for at least the given time.
func (s *store) hang(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hungUntil = time.Now().Add(d)
}

func (s *store) createdAt(name string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.created[name]
}

var errStore = errors.New("simulated failure of the store")

// storeClient is the store as one process sees it.
type storeClient struct {
	*store
	process context.Context // done once the process has been killed
}

// request carries out a request whose effect is apply.
func (c storeClient) request(ctx context.Context, apply func(context.Context) error) error {
	fate, latency := c.nextFate()
	if err := c.wait(ctx, latency); err != nil {
		return err
	}
	err := errStore
	switch fate {
	case succeeds:
		err = apply(context.Background())
	case losesReply:
		_ = apply(context.Background())
	case takesEffectLate:
		c.delayed.Go(func() {
			time.Sleep(100 * latency)
			_ = apply(context.Background())
		})
	}
	return errors.Join(err, c.wait(ctx, latency))
}

func (c storeClient) wait(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return c.process.Err()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Create implements objectstore.Store.
func (c storeClient) Create(ctx context.Context, name string, data []byte) error {
	return c.request(ctx, func(ctx context.Context) error {
		err := c.objects.Create(ctx, name, data)
		if err == nil {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.created[name] = time.Now()
		}
		return err
	})
}

// read carries out a request that has no effect.
func read[T any](ctx context.Context, c storeClient, get func(context.Context) (T, error)) (result T, _ error) {
	results := make(chan T, 1)
	err := c.request(ctx, func(ctx context.Context) error {
		v, err := get(ctx)
		results <- v
		return err
	})
	if err != nil {
		return result, err
	}
	return <-results, nil
}

// Get implements objectstore.Store.
func (c storeClient) Get(ctx context.Context, name string) ([]byte, error) {
	return read(ctx, c, func(ctx context.Context) ([]byte, error) { return c.objects.Get(ctx, name) })
}

// List implements objectstore.Store.
func (c storeClient) List(ctx context.Context, dir string) ([]string, error) {
	return read(ctx, c, func(ctx context.Context) ([]string, error) { return c.objects.List(ctx, dir) })
}

// Sizes implements objectstore.Store.
func (c storeClient) Sizes(ctx context.Context, dir string) (map[string]int64, error) {
	return read(ctx, c, func(ctx context.Context) (map[string]int64, error) { return c.objects.Sizes(ctx, dir) })
}

// Available implements objectstore.Store.
func (c storeClient) Available(ctx context.Context) (int64, error) {
	return read(ctx, c, c.objects.Available)
}

// Delete implements objectstore.Store.
func (c storeClient) Delete(ctx context.Context, name string) error {
	return c.request(ctx, func(ctx context.Context) error { return c.objects.Delete(ctx, name) })
}
