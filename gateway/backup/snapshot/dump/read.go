package dump

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/definitions"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// ErrChanged reports that the file changed while it was being read.
var ErrChanged = errors.New("file changed while it was being read")

var errDuplicateKey = errors.New("a key appears twice")

// Content is the data loaded from an RDB file.
type Content struct {
	*rdb.Summary
	Shards  []*keyspace.Keyspace
	Lineage Lineage // set by ReadFile
}

// Close releases the loaded keyspaces.
func (c *Content) Close() {
	for _, ks := range c.Shards {
		if ks != nil {
			ks.Close()
		}
	}
}

// ReadFile loads the whole file for a cluster with the given shards; now is passed to Read. If progress is
// not nil, it is called periodically with the bytes read so far and the file size.
func (f *File) ReadFile(
	ctx context.Context, slots *topology.Slots, cfg *engine.Config, now time.Time, progress func(read, total int64),
) (*Content, error) {
	in, err := vfs.Open(f.disk, f.path(0))
	if err != nil {
		return nil, err
	}
	defer in.Close()
	before, err := in.Stat()
	if err != nil {
		return nil, err
	}
	c, err := Read(&progressReader{Reader: in, ctx: ctx, total: before.Size(), report: progress}, slots, cfg, now)
	if err != nil {
		return nil, err
	}
	after, err := f.inspect(f.path(0))
	if err != nil || after.stamp != stamp(before) {
		c.Close()
		return nil, errors.Join(ErrChanged, err)
	}
	c.Lineage = after.lineage
	return c, nil
}

// progressReader reports its progress, and fails once its context is done.
type progressReader struct {
	io.Reader
	ctx         context.Context
	read, total int64
	report      func(read, of int64)
}

func (r *progressReader) Read(b []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.Reader.Read(b)
	r.read += int64(n)
	if r.report != nil {
		r.report(r.read, r.total)
	}
	return n, err
}

// Read loads an RDB file for a cluster with the given shards. Expiry times are compared with the
// wall-clock time at. The caller must close the result.
func Read(in io.Reader, slots *topology.Slots, cfg *engine.Config, at time.Time) (*Content, error) {
	return read(in, slots, cfg, at, rand.Uint64)
}

// read implements Read. newSeed returns the hash seed of each keyspace.
func read(
	in io.Reader, slots *topology.Slots, cfg *engine.Config, at time.Time, newSeed func() uint64,
) (*Content, error) {
	now := at.UnixMilli()
	l, shards := newLoader(slots, cfg, now, newSeed), slots.Shards()
	sum, err := rdb.Read(in, rdb.Options{
		Config: cfg, Now: now, Shards: shards, Shard: slots.Shard, KeyPatterns: slots.KeyPatterns(), Emit: l.enqueue,
	})
	keys, loadErr := l.finish()
	c := &Content{Summary: sum, Shards: l.data}
	if err == nil {
		err = loadErr
	}
	if err == nil && keys != sum.Keys {
		err = fmt.Errorf("%w: %d keys, of which %d are distinct", errDuplicateKey, sum.Keys, keys)
	}
	if err == nil {
		_, err = definitions.Indexes(sum.Definitions)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	for _, ks := range c.Shards {
		ks.SetDefinitions(sum.Definitions)
	}
	return c, nil
}

// maxBatches is the number of operation batches that may be queued for a worker.
const maxBatches = 16

// loader applies operations to the keyspaces on several goroutines. Each shard is assigned to one goroutine.
type loader struct {
	data        []*keyspace.Keyspace
	imports     []*keyspace.Import
	queues      []chan batch
	freeBuffers chan []byte // recycled operation buffers
	done        sync.WaitGroup

	mu  sync.Mutex
	err error
}

type batch struct {
	shard int
	ops   []byte
}

func newLoader(slots *topology.Slots, cfg *engine.Config, now int64, newSeed func() uint64) *loader {
	shards := slots.Shards()
	l := &loader{
		data: make([]*keyspace.Keyspace, shards), imports: make([]*keyspace.Import, shards),
		queues:      make([]chan batch, min(shards, runtime.NumCPU())),
		freeBuffers: make(chan []byte, 2*shards),
	}
	makers := shard.Makers()
	for i := range l.data {
		first, count := slots.Range(i)
		l.data[i] = keyspace.New(first, count, newSeed())
		l.data[i].SetAccessPolicy(cfg.AccessPolicy)
		l.data[i].Advance(now)
		l.data[i].SetKeyPatterns(slots.KeyPatterns())
		l.imports[i] = keyspace.NewImport(l.data[i], makers)
	}
	for i := range l.queues {
		l.queues[i] = make(chan batch, maxBatches)
		l.done.Go(func() { l.work(l.queues[i]) })
	}
	return l
}

// work applies the batches from a queue. After an error it only drains the queue.
func (l *loader) work(queue chan batch) {
	var err error
	for b := range queue {
		if err == nil {
			if err = l.imports[b.shard].Apply(b.ops); err != nil {
				l.fail(err)
			}
		}
		select {
		case l.freeBuffers <- b.ops[:0]:
		default:
		}
	}
}

func (l *loader) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = err
	}
}

func (l *loader) firstError() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// enqueue queues operations for a shard and takes ownership of ops. It returns a recycled buffer, if one is available.
func (l *loader) enqueue(shard int, ops []byte) (next []byte, err error) {
	l.queues[shard%len(l.queues)] <- batch{shard, ops}
	select {
	case next = <-l.freeBuffers:
	default:
	}
	return next, l.firstError()
}

// finish waits for the workers and returns the total number of keys.
func (l *loader) finish() (keys int, err error) {
	for _, q := range l.queues {
		close(q)
	}
	l.done.Wait()
	for i, ks := range l.data {
		if l.err == nil {
			l.imports[i].Finish()
		}
		for db := range keyspace.Databases {
			keys += ks.Len(db)
		}
	}
	return keys, l.err
}
