package replay

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Shard is the replayed data of one shard.
type Shard struct {
	Epoch      uint64 // last epoch in which the node served the shard; 0 if it arrived by an undecided move
	Move       uint64 // the number of that move, if Epoch is 0
	KS         *keyspace.Keyspace
	Base       topology.Base // where the data ends, if another log continues it
	NeverSaved bool          // see Data.NeverSaved
}

// Stored returns the version of the data, which belongs to shard n.
func (s Shard) Stored(n int) topology.StoredShard {
	return topology.StoredShard{Shard: n, Epoch: s.Epoch, MoveID: s.Move}
}

// State is the result of replaying a log.
type State struct {
	Shards    map[int]Shard
	HandedOff map[int]Shard // the shards that were switched over; see KeepHandedOff
}

// Close frees the shards' data.
func (s *State) Close() {
	for _, d := range s.Shards { // iteration order does not matter
		d.KS.Close()
	}
	s.Shards = nil
	s.CloseHandedOff()
}

// KeepHandedOff adds a shard to s.HandedOff, in place of any earlier data of the shard. It can serve as Replay.HandOff.
func (s *State) KeepHandedOff(n int, handedOff Shard) {
	if earlier, ok := s.HandedOff[n]; ok {
		earlier.KS.Close()
	}
	if s.HandedOff == nil {
		s.HandedOff = map[int]Shard{}
	}
	s.HandedOff[n] = handedOff
}

// CloseHandedOff frees the data of the shards that were handed off.
func (s *State) CloseHandedOff() {
	for _, d := range s.HandedOff { // iteration order does not matter
		d.KS.Close()
	}
	s.HandedOff = nil
}

// Data is a keyspace to which operations are being applied.
type Data struct {
	KS *keyspace.Keyspace
	// Lenient skips operations that cannot be applied. It is set when part of the data is known to be lost.
	Lenient bool
	// Unsaved means that the data cannot be rebuilt from the frames on disk; see standby.Standby.Save.
	Unsaved bool
	// NeverSaved means that not even older frames on disk can be relied on to hold the data, for example because it did
	// not come from the log.
	NeverSaved bool
	importer   *keyspace.Import
	// inTransit and charged belong to the worker that applies the shard's operations. See charge.
	inTransit bool
	charged   usage
}

// NewData returns a Data with an empty keyspace. first, slots and seed are as in keyspace.New.
func NewData(makers *keyspace.Makers, first, slots int, seed uint64) *Data {
	ks := keyspace.New(first, slots, seed)
	return &Data{KS: ks, importer: keyspace.NewImport(ks, makers)}
}

// Apply applies a sequence of operations.
func (d *Data) Apply(ops []byte) error {
	err := d.importer.Apply(ops)
	if err != nil && d.Lenient {
		d.importer.Finish()
		return nil
	}
	return err
}

// Finish completes the last operation, so that the keyspace can be used.
func (d *Data) Finish() { d.importer.Finish() }
