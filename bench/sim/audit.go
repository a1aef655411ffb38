package sim

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// At each crash, and now and then while a process runs, the simulator reads a copy of its disk as the next process would. The log must
// not end before what was safe, and checkpoints and log must give each shard the digest that it had at that position.

// audits is how often the disk of a running process is read, in a driveTick.
const auditRate = 0.02

// truth has the digests of a node's shards at the ends of the log's frames, in their order. A shard in which a saga has locks has none.
type digestHistory []digest

type digest struct {
	position uint64
	shard    int
	sum      uint64
}

// note adds the digests that the shards have now.
func (t *digestHistory) record(d *storeDriver) {
	for i, s := range d.p.shards {
		if s != nil && !s.engine.Closed() && !s.engine.AnyLocked() && !slices.Contains(d.uncheckpointed, i) {
			*t = append(*t, digest{d.p.last(), i, digestOf(s.engine.KS)})
		}
	}
}

// cut forgets what was after a position, as the log goes on from there in another way.
func (t *digestHistory) truncate(position uint64) {
	*t = slices.DeleteFunc(*t, func(d digest) bool { return d.position > position })
}

// digestOf returns the sum of the digests of all slots that have keys.
func digestOf(ks *keyspace.Keyspace) (sum uint64) {
	var slots []int
	for i := range expiringKeys { // Scan leaves out keys whose time has come
		slots = append(slots, int(slot.Of([]byte(expiringKey(i)))))
	}
	for db := range usedDatabases {
		ks.Scan(db, 0, 1<<40, func(r data.Ref) { slots = append(slots, int(slot.Of(ks.Arena.Key(r)))) })
	}
	slices.Sort(slots)
	first, count, _ := ks.Params()
	for _, n := range slices.Compact(slots) {
		if n >= first && n < first+count {
			sum += ks.Digest(n)
		}
	}
	return sum
}

// load reads a disk, which it changes, and returns where its log ends. The caller closes what was found.
func load(image *vfs.Memory) (found *persist.Restored, end uint64, err error) {
	log := changelog.New()
	store, found, err := persist.Open(persist.Options{FS: image, Log: log, Makers: shard.Makers(), Logger: slog.New(slog.DiscardHandler), Policy: persist.Never})
	if err != nil {
		return nil, 0, err
	}
	return found, log.Last(), store.Close()
}

// audit reads the disk as a crash would leave it now, or a loss of power, or with a flipped bit.
func (d *storeDriver) audit() {
	p, always := d.p, d.faults.Policy == persist.Always
	switch how := p.w.rng.IntN(3); {
	case how == 0:
		d.verifyImage(p.node.disk.AfterProcessExit(), p.written, "as it is")
	case how == 1 && always:
		d.verifyImage(d.powerLossImage(), p.written, "without power")
	case how == 1:
		d.verifyImage(d.powerLossImage(), 0, "without power")
	case always:
		d.verifyBitFlip(d.files.durableBound)
	default:
		d.verifyBitFlip(0)
	}
}

// examine reads a disk, whose log must not end before a position, and returns where it does.
func (d *storeDriver) verifyImage(image *vfs.Memory, minimum uint64, how string) (end uint64) {
	p := d.p
	names, _ := image.List()
	found, end, err := load(image)
	if err != nil {
		p.w.fail("the disk of node %d cannot be read %s: %v; it has %v", p.number, how, err, names)
		return minimum
	}
	d.compare(found, end, minimum, how)
	return end
}

// compare holds what was found on a disk against the truth, and closes it.
func (d *storeDriver) compare(found *persist.Restored, end, minimum uint64, how string) {
	p, w := d.p, d.p.w
	defer found.Close()
	if found.TruncatedBytes > 0 {
		w.Stats.Torn++
	}
	if end < minimum {
		w.fail("the log of node %d ends at %d %s, and was safe up to %d", p.number, end, how, minimum)
	}
	for _, want := range p.node.digests {
		if want.position != end {
			continue
		}
		w.Stats.Digests++
		if got, ok := found.Shards[want.shard]; !ok || digestOf(got.KS) != want.sum {
			w.fail("the disk of node %d %s does not have shard %d as it was at %d (it has the shard: %v)", p.number, how, want.shard, end, ok)
		}
	}
}

// outage returns what a loss of power leaves of the disk.
func (d *storeDriver) powerLossImage() *vfs.Memory {
	left := d.p.node.disk.AfterPowerLoss(d.p.w.rng.Uint64())
	for _, h := range d.files.holes {
		if b, err := left.ReadFile(h.name); err == nil {
			clear(b[min(h.from, len(b)):min(h.to, len(b))])
			left.SetFile(h.name, b)
		}
	}
	return left
}

// flip reads the disk with a flipped bit in a segment or a checkpoint. The store must report that, or find the right data. It may take
// the bit for a torn end only in frames of which no later one says that they were durable.
func (d *storeDriver) verifyBitFlip(minimum uint64) {
	w, image := d.p.w, d.p.node.disk.AfterProcessExit()
	names, _ := image.List()
	names = slices.DeleteFunc(names, func(name string) bool { return !isSegment(name) && !isCheckpoint(name) })
	name := names[w.rng.IntN(len(names))]
	b, _ := image.ReadFile(name)
	if len(b) == 0 {
		return
	}
	at := w.rng.IntN(len(b))
	b[at] ^= 1 << w.rng.IntN(8)
	image.SetFile(name, b)
	switch found, end, err := load(image); {
	case errors.Is(err, persist.ErrCorrupt), errors.Is(err, persist.ErrNewer):
		w.Stats.Flips++
	case err != nil:
		w.fail("node %d does not report byte %d of %s as damage: %v", d.p.number, at, name, err)
	case d.lostShardRemoval(found, end):
		found.Close()
	default:
		d.compare(found, end, minimum, fmt.Sprintf("with a flipped bit in byte %d of %s", at, name))
	}
}

// left tells whether the flipped bit has cut off the record which says that a shard has left. The store removes a shard's checkpoint after that record.
func (d *storeDriver) lostShardRemoval(found *persist.Restored, end uint64) bool {
	return found.TruncatedBytes > 0 && slices.ContainsFunc(d.p.node.digests, func(was digest) bool {
		_, has := found.Shards[was.shard]
		return was.position == end && !has && d.p.shard(was.shard).engine.Closed()
	})
}
