package importer

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"slices"
	"sync"

	"github.com/troupedb/troupe/gateway/dump"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/rdb"
)

// A check reads the source a second time while it serves. Each master sends another snapshot, and says at which offset of its
// stream that is exact. The links wait at these offsets for the moment of a snapshot of the cluster. Then the two must be equal.

// maxExamples is how many keys that differ a check names.
const maxExamples = 10

// beginCheck begins a check, whose result the job's status will have.
func (j *job) beginCheck() error {
	a, err := j.reserve()
	if err != nil {
		return err
	}
	j.note(func(s *Status) { s.Check = &Check{} })
	go func() {
		c := &checking{attempt: a, slots: map[uint16]bool{}, seed: maphash.MakeSeed()}
		if err := c.run(); err != nil {
			c.result = Check{Problem: err.Error()}
		}
		c.result.Done = true
		j.note(func(s *Status) {
			s.Check = &c.result
			j.busy.Unlock()
		})
	}()
	return nil
}

// checking is a check under way.
type checking struct {
	*attempt
	theirs    *dump.Spool
	libraries []string // theirs
	seed      maphash.Seed
	slots     map[uint16]bool // that differ
	result    Check
}

func (c *checking) run() (err error) {
	srv := c.job.Server
	if c.theirs, err = dump.NewSpool(srv.Config.Value("dir"), len(srv.Env.Shards)); err != nil {
		return err
	}
	defer c.theirs.Close()
	ours, libraries, err := c.snapshots()
	if err != nil {
		return err
	}
	defer ours.Close()
	if !slices.Equal(slices.Sorted(slices.Values(libraries)), slices.Sorted(slices.Values(c.libraries))) {
		c.result.Differ, c.result.Examples = 1, []string{"the libraries of functions differ"}
	}
	for i := range srv.Env.Shards {
		err := c.theirs.With(c.ctx, i, func(there *keyspace.Keyspace) error {
			return ours.With(c.ctx, i, func(here *keyspace.Keyspace) error {
				c.compare(there, here)
				return nil
			})
		})
		if err != nil {
			return err
		}
		c.job.note(func(s *Status) { s.Check = &Check{Keys: c.result.Keys} })
	}
	c.result.Slots = len(c.slots)
	return nil
}

// snapshots reads those of the source, and returns the cluster's.
func (c *checking) snapshots() (ours *dump.Spool, libraries []string, err error) {
	const unknown = -1 // as a limit
	ctx, fail := context.WithCancelCause(c.ctx)
	defer fail(nil)
	var reading sync.WaitGroup
	begin := sync.OnceFunc(func() { // only when the cluster's keys are copied, so that the links do not wait for that
		for _, l := range c.links {
			l.limit.Store(unknown)
			reading.Go(func() {
				if err := c.read(ctx, l, func(offset int64) { l.limit.CompareAndSwap(unknown, offset) }); err != nil {
					fail(err)
				}
			})
		}
	})
	elsewhere := func(l *link) bool {
		limit, offset := l.limit.Load(), l.offset.Load()
		if limit != unknown && offset > limit {
			fail(errEarlier)
		}
		return offset != limit
	}
	snap, err := c.job.Snapshots.TakeWhen(ctx, func() bool {
		begin()
		return !slices.ContainsFunc(c.links, elsewhere)
	})
	if err != nil {
		fail(err)
	} else {
		ours, libraries = snap.Keys, snap.Libraries
	}
	for _, l := range c.links {
		l.limit.Store(noLimit)
	}
	reading.Wait()
	if err = context.Cause(ctx); err != nil && ours != nil {
		ours.Close()
	}
	return ours, libraries, err
}

var errEarlier = errors.New("the source has sent a snapshot that it had begun for another replica: check again")

// read reads a snapshot of a link's master. exact gets its offset first.
func (c *checking) read(ctx context.Context, l *link, exact func(offset int64)) error {
	s, at, _, err := c.origin.psync(ctx, l.addr, fromScratch, true)
	if err != nil {
		return err
	}
	defer s.close()
	if at.id != l.id.Load() {
		return errOtherStream
	}
	exact(at.offset)
	_, err = s.snapshot(func(in io.Reader) (*rdb.Summary, error) {
		sum, err := rdb.Read(in, rdbOptions(c.job.Server, func(index int, ops []byte) ([]byte, error) { return ops, c.theirs.Add(index, ops) }))
		if l.leads() {
			c.libraries = sum.Libraries
		}
		return sum, err
	})
	return err
}

// compare compares a shard.
func (c *checking) compare(there, here *keyspace.Keyspace) {
	var k keyspace.Key
	differs := func(how string) {
		c.slots[k.Slot] = true
		if c.result.Differ++; len(c.result.Examples) < maxExamples {
			c.result.Examples = append(c.result.Examples, fmt.Sprintf("%.100q (database %d, slot %d) %s", k.Name, k.DB, k.Slot, how))
		}
	}
	for db := range keyspace.Databases {
		both := there.Len(db)
		c.result.Keys += int64(both)
		there.Scan(db, 0, there.Len(db), func(r data.Ref) {
			here.Key(&k, db, there.Arena.Key(r))
			switch own := here.Peek(&k); {
			case own == 0:
				both--
				differs("is missing here")
			case here.Kind(own) != there.Kind(r) || digest(c.seed, here, own) != digest(c.seed, there, r):
				differs("has another value")
			case here.Expiry(own) != there.Expiry(r):
				differs("expires at another time")
			}
		})
		if both < here.Len(db) {
			here.Scan(db, 0, here.Len(db), func(r data.Ref) {
				if there.Key(&k, db, here.Arena.Key(r)); there.Peek(&k) == 0 {
					differs("is only here")
				}
			})
		}
	}
}
