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

// A disk audit loads a copy of a node's disk as a restarted process would. Audits run at every crash, and occasionally
// while a process is running. The recovered log must reach at least the commit position. Each recovered shard must
// match the digest that was recorded for it at the log's last position.

// auditRate is the probability per storeTick that the disk of a running process is audited.
const auditRate = 0.02

// digestHistory holds the digests of a node's shards at the end of each log frame, in log order. No digest is recorded
// for a shard while a saga holds locks on it.
type digestHistory []digest

type digest struct {
	position uint64
	shard    int
	sum      uint64
}

// record appends the current digests of the shards.
func (h *digestHistory) record(d *storeDriver) {
	for i, s := range d.p.shards {
		if s != nil && !s.engine.Closed() && !s.engine.AnyLocked() && !slices.Contains(d.uncheckpointed, i) {
			*h = append(*h, digest{d.p.last(), i, digestOf(s.engine.KS)})
		}
	}
}

// truncate drops the digests after position, because the log is rewritten from there.
func (h *digestHistory) truncate(position uint64) {
	*h = slices.DeleteFunc(*h, func(d digest) bool { return d.position > position })
}

// digestOf returns a digest of the keyspace, computed as the sum of its non-empty slots' digests.
func digestOf(ks *keyspace.Keyspace) (sum uint64) {
	var slots []int
	for i := range expiringKeys { // Add these keys explicitly, because Scan skips expired keys.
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

// recoverImage runs recovery on a disk image and returns the recovered state and the last log position. It modifies the
// image. The caller must close the state.
func recoverImage(image *vfs.Memory) (found *persist.Restored, end uint64, err error) {
	log := changelog.New()
	store, found, err := persist.Open(persist.Options{
		FS: image, Log: log, Makers: shard.Makers(), Logger: slog.New(slog.DiscardHandler), Policy: persist.Never,
	})
	if err != nil {
		return nil, 0, err
	}
	return found, log.Last(), store.Close()
}

// audit verifies the disk as it would be after a crash, a power loss or a bit flip, chosen at random.
func (d *storeDriver) audit() {
	p, syncAlways := d.p, d.faults.Policy == persist.Always
	switch mode := p.w.rng.IntN(3); {
	case mode == 0:
		d.verifyImage(p.node.disk.AfterProcessExit(), p.written, "in its current state")
	case mode == 1 && syncAlways:
		d.verifyImage(d.powerLossImage(), p.written, "after a power loss")
	case mode == 1:
		d.verifyImage(d.powerLossImage(), 0, "after a power loss")
	case syncAlways:
		d.verifyBitFlip(d.files.durableBound)
	default:
		d.verifyBitFlip(0)
	}
}

// verifyImage loads a disk image, checks that its log reaches at least position minimum, and returns the last log
// position. condition describes the image in failure messages.
func (d *storeDriver) verifyImage(image *vfs.Memory, minimum uint64, condition string) (end uint64) {
	p := d.p
	names, _ := image.List()
	found, end, err := recoverImage(image)
	if err != nil {
		p.w.fail("cannot load the disk of node %d %s: %v; files: %v", p.number, condition, err, names)
		return minimum
	}
	d.compare(found, end, minimum, condition)
	return end
}

// compare checks recovered state against the recorded digests and then closes it.
func (d *storeDriver) compare(found *persist.Restored, end, minimum uint64, condition string) {
	p, w := d.p, d.p.w
	defer found.Close()
	if found.TruncatedBytes > 0 {
		w.Stats.Torn++
	}
	if end < minimum {
		w.fail("the log of node %d ends at %d %s, but was committed up to %d", p.number, end, condition, minimum)
	}
	for _, want := range p.node.digests {
		if want.position != end {
			continue
		}
		w.Stats.Digests++
		if got, ok := found.Shards[want.shard]; !ok || digestOf(got.KS) != want.sum {
			w.fail("the disk of node %d %s does not match shard %d at position %d (shard present: %v)",
				p.number, condition, want.shard, end, ok)
		}
	}
}

// powerLossImage returns the disk as a power loss would leave it.
func (d *storeDriver) powerLossImage() *vfs.Memory {
	image := d.p.node.disk.AfterPowerLoss(d.p.w.rng.Uint64())
	for _, h := range d.files.holes {
		if b, err := image.ReadFile(h.name); err == nil {
			clear(b[min(h.from, len(b)):min(h.to, len(b))])
			image.SetFile(h.name, b)
		}
	}
	return image
}

// verifyBitFlip loads the disk with one bit flipped in a segment or a checkpoint. The store must either report
// corruption or recover the correct data. The store may treat a corrupt frame as a torn write only if no later frame
// declares that frame durable.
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
	switch found, end, err := recoverImage(image); {
	case errors.Is(err, persist.ErrCorrupt), errors.Is(err, persist.ErrNewer):
		w.Stats.Flips++
	case err != nil:
		w.fail("node %d does not report flipped byte %d of %s as corruption: %v", d.p.number, at, name, err)
	case d.lostShardRemoval(found, end):
		found.Close()
	default:
		d.compare(found, end, minimum, fmt.Sprintf("with a flipped bit in byte %d of %s", at, name))
	}
}

// lostShardRemoval reports whether the bit flip made recovery truncate a shard-removal record. Such a shard cannot be
// recovered, because the store deleted its checkpoint after writing that record.
func (d *storeDriver) lostShardRemoval(found *persist.Restored, end uint64) bool {
	return found.TruncatedBytes > 0 && slices.ContainsFunc(d.p.node.digests, func(recorded digest) bool {
		_, present := found.Shards[recorded.shard]
		return recorded.position == end && !present && d.p.shard(recorded.shard).engine.Closed()
	})
}
