package replay

import (
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Shard is a copy of a shard.
type Shard struct {
	Epoch uint64 // under which the node had it last; 0: a move has brought the data, and its end is not known
	Move  uint64 // then the number of that
	KS    *keyspace.Keyspace
}

// Prepared is a saga that was prepared, and whose outcome the log does not have. Its changes are not in the shards.
type Prepared struct {
	changelog.Saga
	changelog.RecordCopy
	Position uint64
}

// Outcome is that of a saga which was prepared.
type Outcome struct {
	changelog.Saga
	Committed bool
	Position  uint64 // of its record
}

// State is what a log has made of the shards.
type State struct {
	Shards    map[int]Shard
	HandedOff map[int]Shard // what shards had when the node gave them away
	Prepared  []Prepared    // in the order of the log
	Outcomes  []Outcome     // likewise
}

// Close frees the shards' data.
func (s *State) Close() {
	for _, d := range s.Shards { // the order has no effect
		d.KS.Close()
	}
	s.Shards = nil
	s.CloseHandedOff()
}

// CloseParted frees the data of the shards that were given away.
func (s *State) CloseHandedOff() {
	for _, d := range s.HandedOff { // the order has no effect
		d.KS.Close()
	}
	s.HandedOff = nil
}

// Data is a keyspace that is being filled.
type Data struct {
	KS *keyspace.Keyspace
	// Lenient makes operations that do not fit be skipped, as a part of the data is known to be lost.
	Lenient bool
	// Unsaved tells that the data has not come whole by the frames that a disk has, see standby.Standby.Save.
	Unsaved bool
	in      *keyspace.Import
	// inTransit and charged belong to the worker that applies the shard's operations. See charge.
	inTransit bool
	charged   usage
}

// NewData returns an empty keyspace, as of keyspace.New.
func NewData(makers *keyspace.Makers, first, slots int, seed uint64) *Data {
	ks := keyspace.New(first, slots, seed)
	return &Data{KS: ks, in: keyspace.NewImport(ks, makers)}
}

// Apply carries out operations.
func (d *Data) Apply(ops []byte) error {
	err := d.in.Apply(ops)
	if err != nil && d.Lenient {
		d.in.Finish()
		return nil
	}
	return err
}

// Finish ends the last operation, so that the keyspace can be used.
func (d *Data) Finish() { d.in.Finish() }
