package replay

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/ledger"
	"github.com/troupedb/troupe/shard/txn"
)

// Shard is the replayed data of one shard.
type Shard struct {
	Epoch uint64 // last epoch in which the node served the shard; 0 if it arrived by an undecided move
	Move  uint64 // the number of that move, if Epoch is 0
	KS    *keyspace.Keyspace
	Base  topology.Base // where the data ends, if another log continues it
}

// Stored returns the version of the data, which belongs to shard n.
func (s Shard) Stored(n int) topology.StoredShard {
	return topology.StoredShard{Shard: n, Epoch: s.Epoch, MoveID: s.Move}
}

// State is the result of replaying a log.
type State struct {
	Shards map[int]Shard
}

// Close frees the shards' data.
func (s *State) Close() {
	for _, d := range s.Shards { // iteration order does not matter
		d.KS.Close()
	}
	s.Shards = nil
}

// Data is a keyspace to which operations are being applied.
type Data struct {
	KS *keyspace.Keyspace
	// Lenient skips operations that cannot be applied. It is set when part of the data is known to be lost.
	Lenient  bool
	importer *keyspace.Import
	// The remaining fields belong to the worker that applies the shard's operations. See charge.
	inTransit bool
	charged   usage          // written under charges.mu
	account   ledger.Account // guarded by charges.mu
	pooled    bool           // The backlog is charged to Accounts.Backlogs.
	attached  bool           // The keyspace is attached to Accounts.Indexer.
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
		err = nil
	}
	if err == nil && d.KS.Indexed { // No search sees the changes before the shard opens here, so they need no version.
		d.KS.IndexSource.Commit(0, txn.Version{})
	}
	return err
}

// Finish completes the last operation, so that the keyspace can be used. Data that is partly lost gives up its backlog,
// because it is no longer the result of that history.
func (d *Data) Finish() {
	d.importer.Finish()
	if d.Lenient {
		d.KS.Backlog.Stop()
	}
}
