package snapshot

import (
	"context"
	"io"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// Snapshot is the data of a cluster at one point in time. It is not safe for concurrent use. The caller must close it.
type Snapshot struct {
	// Time is when the snapshot was taken, by this node's clock.
	Time time.Time
	// Libraries holds the source code of the function libraries, and LibrariesVersion is their version in the catalog.
	Libraries        []string
	LibrariesVersion uint64
	// Changes is the sum of the shards' change counters.
	Changes uint64
	// Keys holds the keys if the snapshot came from Take or TakeAndFollow. Otherwise it is nil.
	Keys *dump.Spool
	// Version is the RDB version that the last call of WriteRDB has required, or 0.
	Version int
	// Modules holds the modules that the same call has required.
	Modules command.ModuleSet
	// Definitions holds the search indexes that the same call has written.
	Definitions *keyspace.Definitions

	svc    *Service
	covers *dump.SlotSet   // the slots of a partial snapshot, or nil if the snapshot has all shards
	sealed []*shard.Handle // holds the keys if the snapshot came from Service.Sealed
	slots  *topology.Slots // if not nil, the ranges that must still be current once sealed has been read
}

// Sealed returns a snapshot of the given local shards, which the caller must keep sealed until the snapshot has been
// written. slots is the mapping to which the shards belong. The snapshot is partial unless it has all shards, and holds
// only the function libraries if it has none, in which case slots may be nil.
func (svc *Service) Sealed(slots *topology.Slots, shards []*shard.Handle) *Snapshot {
	functions := svc.node.Scripts.Functions()
	s := &Snapshot{
		Time: svc.node.Clock.Now(), Libraries: functions.Sources(), LibrariesVersion: functions.Version,
		svc: svc, sealed: shards,
	}
	covers := &dump.SlotSet{}
	for _, h := range shards {
		s.Changes += h.State().Changes
		if h.Index < slots.Shards() { // Otherwise the shard results from a later split, and WriteRDB fails.
			covers.Add(slots.Range(h.Index))
		}
	}
	if len(shards) > 0 {
		s.slots = slots
	}
	if covers.Len() < topology.SlotCount {
		s.covers = covers
	}
	return s
}

// Close releases the snapshot's temporary file.
func (s *Snapshot) Close() {
	if s.Keys != nil {
		s.Keys.Close()
	}
}

// WriteOptions holds the options of WriteRDB.
type WriteOptions struct {
	// NoKeys writes only the function libraries.
	NoKeys bool
	// Lineage is recorded in the file, unless it is empty.
	Lineage dump.Lineage
	// Progress, if not nil, receives the number of keys written so far after about every 64 KiB. It may sleep to slow
	// the writer down.
	Progress func(keys int)
	// MinVersion is the lowest RDB version that the file may have.
	MinVersion int
	// Target is the server that must be able to read the file.
	Target codec.Target
}

// WriteRDB writes the snapshot as an RDB file, and returns the number of keys in it.
func (s *Snapshot) WriteRDB(ctx context.Context, out io.Writer, o WriteOptions) (keys int, err error) {
	compress := s.svc.node.Settings.Value("rdbcompression") == "yes"
	w := dump.NewWriter(out, s.svc.node.RedisVersion, compress, s.svc.node.Clock.Now())
	w.MinVersion = o.MinVersion
	if o.Progress != nil {
		w.AfterChunk = func() { o.Progress(w.Keys()) }
	}
	w.SetTarget(o.Target)
	w.WriteLineage(o.Lineage)
	w.WriteSlots(s.covers)
	w.WriteLibraries(s.Libraries)
	if !o.NoKeys {
		if err := s.eachShard(ctx, func(ks *keyspace.Keyspace) error { return w.Add(ctx, ks) }); err != nil {
			return 0, err
		}
	}
	s.Version, s.Modules, s.Definitions = w.Version(), w.Modules(), w.Definitions
	return w.Keys(), w.Close()
}

// eachShard calls f with the keys of each shard in turn, until f fails. The keys are valid during the call.
func (s *Snapshot) eachShard(ctx context.Context, f func(*keyspace.Keyspace) error) (err error) {
	for i := 0; s.Keys != nil && i < s.Keys.Shards() && err == nil; i++ {
		err = s.Keys.WithShard(ctx, i, func(ks *keyspace.Keyspace) error {
			// Account for the rebuilt shard as transit memory, which does not count toward maxmemory.
			transit, size := &s.svc.node.Shards.Memory.Transit, ks.Arena.Footprint()
			transit.Add(size)
			defer transit.Add(-size)
			return f(ks)
		})
	}
	for i := 0; i < len(s.sealed) && err == nil; i++ {
		err = s.sealed[i].ReadSealed(f)
	}
	if err == nil && s.slots != nil && !s.svc.node.Shards.Settled().SameRanges(s.slots) {
		return errSplit
	}
	return err
}
