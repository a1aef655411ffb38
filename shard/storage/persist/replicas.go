package persist

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/mirror"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// Copies holds the shards that a node stores but does not serve, as Open has restored them.
type Copies struct {
	// Replicas holds the node's replicas of other logs.
	Replicas map[topology.IncarnationID]*Replica
	// Released holds the shards that have left one log and that no other log has opened yet, oldest first.
	Released []ReleasedShard
}

// Replica is a restored replica of one log.
type Replica struct {
	Mirror *mirror.Mirror
	// Stored is the position up to which the log had been received, and Applied is the position of Mirror.
	Stored, Applied uint64
	// Committed is a position that the primary had committed. Applied can be higher if the log has ended.
	Committed uint64
	// Queue holds the Records and Snapshot entries in between, which may not be committed.
	Queue []Entry

	unusable bool // see Unusable
}

// ReleasedShard is the data of a shard between two logs. Its Base is set.
type ReleasedShard struct {
	Index int
	replay.Shard
}

// Close frees the copies.
func (c *Copies) Close() {
	for _, r := range c.Replicas { // iteration order does not matter
		r.Mirror.Close()
	}
	for _, s := range c.Released {
		s.KS.Close()
	}
	*c = Copies{}
}

// Versions lists the copies. It includes those that a replica has only once it has applied its queue.
func (c *Copies) Versions() (versions []topology.StoredShard) {
	for _, s := range c.Released {
		versions = append(versions, topology.StoredShard{Shard: s.Index, Epoch: s.Epoch, Position: s.Base.Position})
	}
	for _, log := range slices.Sorted(maps.Keys(c.Replicas)) {
		r, first := c.Replicas[log], len(versions)
		versions = append(versions, r.Mirror.StoredShards()...)
		for _, e := range r.Queue {
			if e.Kind == Records {
				versions = appendArrivals(versions, e.Payload)
			}
		}
		for i := first; i < len(versions); i++ {
			versions[i].Position = r.Stored
		}
	}
	return versions
}

// appendArrivals appends the shards that records open or finish moving.
func appendArrivals(versions []topology.StoredShard, records []byte) []topology.StoredShard {
	// Applying the records reports any error in them.
	_ = changelog.Each(records, func(r *changelog.Record) error {
		return r.Parts(func(p *changelog.Part) error {
			switch r.Kind {
			case changelog.Opened:
				versions = append(versions, topology.StoredShard{Shard: p.Shard, Epoch: p.Epoch})
			case changelog.MoveFinished:
				versions = append(versions, topology.StoredShard{Shard: p.Shard, MoveID: p.Epoch})
			default:
			}
			return nil
		})
	})
	return versions
}

// release adds a shard to c.Released. It can serve as replay.Replay.HandOff.
func (c *Copies) release(n int, s replay.Shard) { c.Released = append(c.Released, ReleasedShard{n, s}) }

// take implements replay.Replay.PromotedData.
func (c *Copies) take(n int, _ uint64, base topology.Base) *keyspace.Keyspace {
	for i, s := range slices.Backward(c.Released) {
		if s.Index == n && s.Base == base {
			c.Released = slices.Delete(c.Released, i, i+1)
			return s.KS
		}
	}
	return nil
}

func (c *Copies) free(n int, base topology.Base) {
	if ks := c.take(n, 0, base); ks != nil {
		ks.Close()
	}
}

func (c *Copies) discard(log topology.IncarnationID) {
	if r := c.Replicas[log]; r != nil {
		r.Mirror.Close()
		delete(c.Replicas, log)
	}
}

var errEntry = errors.New("malformed entry")

// read repeats what the node did when it wrote an entry of a replicated log. The journal may start in the middle of the
// log, so a shard can be missing until its checkpoint is installed.
func (c *Copies) read(e *Entry, makers *keyspace.Makers) error {
	switch e.Kind {
	case Discard:
		c.discard(e.Log)
	case Unusable:
		if r := c.Replicas[e.Log]; r != nil {
			r.unusable = true
		}
	case kindQueue:
		queue, ok := parseQueue(e.Payload)
		if !ok {
			return errEntry
		}
		r := c.replica(e.Log, makers)
		r.advance(e.Applied)
		r.Queue, r.Stored, r.Committed = queue, e.Position, e.Applied
	case kindRelease, kindFree:
		return c.readRelease(e)
	default:
		r := c.replica(e.Log, makers)
		r.Queue, r.Stored, r.Committed = append(r.Queue, *e), e.Position, e.Applied
		r.advance(e.Applied)
	}
	return nil
}

// replica returns the replica of a log, which it creates if necessary.
func (c *Copies) replica(log topology.IncarnationID, makers *keyspace.Makers) *Replica {
	if c.Replicas[log] == nil {
		c.Replicas[log] = &Replica{Mirror: mirror.New(makers)}
		// It needs no hook for Closed records, because a kindRelease precedes each one that matters.
		c.Replicas[log].Mirror.SetHooks(c.take, nil)
	}
	return c.Replicas[log]
}

// readRelease handles an entry of kindRelease or kindFree.
func (c *Copies) readRelease(e *Entry) error {
	n, epoch, ok := parseRelease(e.Payload)
	switch base, r := (topology.Base{Log: e.Log, Position: e.Position}), c.Replicas[e.Log]; {
	case !ok:
		return errEntry
	case e.Kind == kindFree:
		c.free(n, base)
	case r != nil:
		r.advance(e.Applied)
		if ks := r.Mirror.Take(n); ks != nil {
			c.release(n, replay.Shard{Epoch: epoch, KS: ks, Base: base})
		}
	}
	return nil
}

// advance applies the queue up to position. An error stays in the mirror.
func (r *Replica) advance(position uint64) {
	for len(r.Queue) > 0 {
		switch e := &r.Queue[0]; {
		case e.Position <= position && e.Kind == Records:
			_ = r.Mirror.ApplyRecords(e.Payload, e.Position)
		case e.Position <= position:
			_ = r.Mirror.ApplyStored(e.Payload)
		case e.start() < position:
			size := position - e.start()
			_ = r.Mirror.ApplyRecords(e.Payload[:size], position)
			e.Payload = e.Payload[size:]
			fallthrough
		default:
			r.Applied = max(r.Applied, position)
			return
		}
		r.Queue[0], r.Queue = Entry{}, r.Queue[1:]
	}
	r.Applied = max(r.Applied, position)
}

// install adds a checkpoint. The journal must have been read exactly up to its offset. It frees the checkpoint
// and returns false if the journal does not lead to its position, as can happen after a repair or a rollback.
func (c *Copies) install(s *loadedShard) bool {
	if s.id.role == roleReleased {
		base := topology.Base{Log: s.id.log, Position: s.id.position}
		c.free(s.id.shard, base)
		c.release(s.id.shard, replay.Shard{Epoch: s.epoch, KS: s.KS, Base: base})
		return true
	}
	r := c.Replicas[s.id.log]
	if r == nil || r.Stored < s.id.position || r.Applied > s.id.position {
		s.KS.Close()
		return false
	}
	r.advance(s.id.position)
	r.Mirror.Install(s.id.shard, s.Data, s.epoch, s.id.position)
	return true
}

// discardUnusable frees the replicas that have failed or received nothing, and everything that has data from a repaired
// checkpoint. Other nodes would otherwise treat that data as complete.
func (c *Copies) discardUnusable(repaired map[*keyspace.Keyspace]bool, opts *Options) {
	c.Released = slices.DeleteFunc(c.Released, func(s ReleasedShard) bool {
		if repaired[s.KS] {
			s.KS.Close()
		}
		return repaired[s.KS]
	})
	for log, r := range c.Replicas { // iteration order does not matter
		var err error
		for n := range r.Mirror.Epochs() { // iteration order does not matter
			r.Mirror.With(n, func(ks *keyspace.Keyspace, _ uint64) {
				if repaired[ks] {
					err = errors.New("one of its checkpoints has been repaired")
				}
			})
		}
		if err = cmp.Or(r.Mirror.Err(), err); err != nil {
			opts.Logger.Warn("cannot load replica from disk; it needs a full sync", "error", err)
		}
		if err != nil || r.unusable || r.Stored == 0 {
			c.discard(log)
		}
	}
}
