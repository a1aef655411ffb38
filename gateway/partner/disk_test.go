package partner

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"path/filepath"
	"testing"

	"github.com/troupedb/troupe/shard/persist"
	"github.com/troupedb/troupe/shard/replay"
)

// onDisk makes the partner keep its copy in a folder.
func onDisk(dir string) func(*Options) {
	return func(o *Options) {
		o.Disk = Disk{
			Dir: dir, Policy: func() persist.Policy { return persist.Never }, Least: func() int64 { return math.MaxInt64 },
			Secured: func(uint64) bool { return false }, Outlast: func(context.Context) error { return nil },
		}
	}
}

// TestCopyOnDisk: the files of a copy have all that is safe, also if they were written anew while it changed, after a failure of the
// disk too.
func TestCopyOnDisk(t *testing.T) {
	for seed := range uint64(4) {
		dir := t.TempDir()
		p := newPair(t, seed, onDisk(dir))
		p.work(3000)
		p.owner.Follow(p.where.Load())
		p.until("the partner is in sync", p.synced)
		k, c := keeper{p.partner}, p.partner.copyOf(1)
		for round := range seed {
			p.work(500)
			c.with(func() {
				if round == 1 {
					k.check(c, errors.New("the disk is full"))
				}
				k.renew(c)
			})
			for more := true; more; p.work(100) {
				c.with(func() { more = k.piece(c) })
			}
			k.save(c, p.where.Load())
		}
		p.work(500)
		p.settle()
		p.partner.Stop()
		if names, _ := filepath.Glob(filepath.Join(dir, "1", "*.copy")); len(names) != 1 {
			t.Errorf("seed %d: the files are %v", seed, names)
		}
		f, l, err := loadFiles(folder(dir, 1), 0)
		if err = errors.Join(err, f.close()); err != nil {
			t.Fatal(err)
		}
		p.compare(l.End(nil, false).Take())
	}
}

// TestOrigins: a node that ends before it has checkpoints of what it took over finds that among its copies.
func TestOrigins(t *testing.T) {
	dir := t.TempDir()
	p := newPair(t, 1, onDisk(dir))
	p.owner.Follow(p.where.Load())
	p.until("the partner is in sync", p.synced)
	p.work(1000)
	p.settle()
	p.take()
	o, found := Origins{Dir: dir, Logger: slog.Default()}, &replay.State{Shards: map[int]replay.Shard{}}
	defer o.Close()
	for n := range shards {
		found.Shards[n] = replay.Shard{KS: o.Former(n, 1)}
	}
	p.compare(found, nil)
}
