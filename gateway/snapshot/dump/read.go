package dump

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb"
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

// ReadFile loads the whole file for a cluster with the given number of shards. If progress is not nil, it is called
// periodically with the bytes read so far and the file size.
func (f *File) ReadFile(
	ctx context.Context, shards int, cfg *engine.Config, progress func(read, of int64),
) (*Content, error) {
	in, err := os.Open(f.path(0))
	if err != nil {
		return nil, err
	}
	defer in.Close()
	was, err := in.Stat()
	if err != nil {
		return nil, err
	}
	c, err := Read(&progressReader{Reader: in, ctx: ctx, total: was.Size(), report: progress}, shards, cfg)
	if err != nil {
		return nil, err
	}
	now, err := f.inspect(f.path(0))
	if err != nil || now.stamp != stamp(was) {
		c.Close()
		return nil, errors.Join(ErrChanged, err)
	}
	c.Lineage = now.lineage
	return c, nil
}

// progressReader reports its progress, and fails once its context is done.
type progressReader struct {
	io.Reader
	ctx         context.Context
	read, total int64
	report      func(read, of int64)
}

func (m *progressReader) Read(b []byte) (int, error) {
	if err := m.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := m.Reader.Read(b)
	if m.read += int64(n); m.report != nil {
		m.report(m.read, m.total)
	}
	return n, err
}

// Read loads an RDB file for a cluster with the given number of shards. The caller must close the result.
func Read(in io.Reader, shards int, cfg *engine.Config) (*Content, error) {
	now := time.Now().UnixMilli()
	f, slots := newLoader(shards, cfg, now), topology.EvenSlots(shards)
	sum, err := rdb.Read(in, rdb.Options{Config: cfg, Now: now, Shards: shards, Shard: slots.Shard, Emit: f.enqueue})
	keys, loadErr := f.finish()
	c := &Content{Summary: sum, Shards: f.data}
	if err == nil {
		err = loadErr
	}
	if err == nil && keys != sum.Keys {
		err = fmt.Errorf("%w: %d keys, of which %d are distinct", errDuplicateKey, sum.Keys, keys)
	}
	if err != nil {
		c.Close()
		return nil, err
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

func newLoader(shards int, cfg *engine.Config, now int64) *loader {
	f := &loader{
		data: make([]*keyspace.Keyspace, shards), imports: make([]*keyspace.Import, shards),
		queues:      make([]chan batch, min(shards, runtime.NumCPU())),
		freeBuffers: make(chan []byte, 2*shards),
	}
	makers := shard.Makers()
	for i := range f.data {
		first, count := topology.SlotRange(i, shards)
		f.data[i] = keyspace.New(first, count, rand.Uint64())
		f.data[i].SetAccessPolicy(cfg.AccessPolicy)
		f.data[i].Advance(now)
		f.imports[i] = keyspace.NewImport(f.data[i], makers)
	}
	for i := range f.queues {
		f.queues[i] = make(chan batch, maxBatches)
		f.done.Go(func() { f.work(f.queues[i]) })
	}
	return f
}

// work applies the batches from a queue. After an error it only drains the queue.
func (f *loader) work(queue chan batch) {
	var err error
	for b := range queue {
		if err == nil {
			if err = f.imports[b.shard].Apply(b.ops); err != nil {
				f.fail(err)
			}
		}
		select {
		case f.freeBuffers <- b.ops[:0]:
		default:
		}
	}
}

func (f *loader) fail(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		f.err = err
	}
}

func (f *loader) firstError() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// enqueue queues operations for a shard and takes ownership of ops. It returns a recycled buffer, if one is available.
func (f *loader) enqueue(shard int, ops []byte) (next []byte, err error) {
	f.queues[shard%len(f.queues)] <- batch{shard, ops}
	select {
	case next = <-f.freeBuffers:
	default:
	}
	return next, f.firstError()
}

// finish waits for the workers and returns the total number of keys.
func (f *loader) finish() (keys int, err error) {
	for _, q := range f.queues {
		close(q)
	}
	f.done.Wait()
	for i, ks := range f.data {
		if f.err == nil {
			f.imports[i].Finish()
		}
		for db := range keyspace.Databases {
			keys += ks.Len(db)
		}
	}
	return keys, f.err
}
