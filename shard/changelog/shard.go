package changelog

import (
	"cmp"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// keyPositions is how many positions a shard keeps for its keys, by their hashes. A read waits for the last
// change of any key with the same hash modulo this.
const keyPositions = 1024

// Shard collects the changes of one shard for the log. The owner of the shard's mailbox uses it. Changes become
// a record at the end of the command or the transaction.
type Shard struct {
	keyspace.Observer // takes the present changes: own or theirs
	log               *Log
	number            int
	epoch             uint64
	ks                *keyspace.Keyspace
	end               func()             // ends the observation of ks
	own               *keyspace.Recorder // changes of commands and inline transactions
	theirs            *keyspace.Recorder // changes of the saga by messages that runs, nil: none does
	branches          *Branch            // a list of the sagas by messages that have changed something here
	ownWhole          bool               // touched.whole as of Begin
	touched           touched            // scratch
	parts             []Part             // scratch
	positions
}

// positions are the positions that a shard's replies depend on.
type positions struct {
	last uint64               // of the last record
	all  uint64               // of the last change of all keys together
	keys [keyPositions]uint64 // of the last changes of keys
}

// touched tells which keys a record changes.
type touched struct {
	at    []uint16 // indexes in positions.keys
	whole bool     // all of them
}

// Shard returns the Shard with this number, nil if there is no log. Call Follow first.
func (l *Log) Shard(number int) *Shard {
	if l == nil {
		return nil
	}
	return &Shard{log: l, number: number, epoch: 1}
}

// Log returns the log that the shard's records go to.
func (s *Shard) Log() *Log { return s.log }

// Follow makes ks the shard's data. The log has its changes from now on, not its present data.
func (s *Shard) Follow(ks *keyspace.Keyspace) {
	if s.end != nil {
		s.end()
	}
	for s.branches != nil {
		s.Abort(s.branches)
	}
	s.ks, s.own = ks, keyspace.NewNotes(ks)
	s.Observer, s.end = s.own, ks.Observe(s)
}

// Open records that the node has the shard, under the epoch of the records that follow.
func (s *Shard) Open(epoch uint64, from Origin, move uint64) {
	s.epoch = epoch
	first, slots, seed := s.ks.Origin()
	o := Opening{First: first, Slots: slots, Seed: seed, From: from, Move: move}
	p := s.part(o.Encode())
	s.last = s.log.write(Opened, []Part{p})
	s.all = s.last
}

// Join makes the shard append to the log, with all that ks has left out. Its epoch is as of Open.
func (s *Shard) Join(ks *keyspace.Keyspace, epoch uint64) {
	s.epoch = epoch
	s.Follow(ks)
}

// Close records that another node has the shard.
func (s *Shard) Close() { s.log.write(Closed, []Part{s.part(nil)}) }

// Arriving records that a move begins to bring the shard to this node. What it brings will be in ks.
func (s *Shard) Arriving(move uint64, ks *keyspace.Keyspace) {
	first, slots, seed := ks.Origin()
	o := Opening{First: first, Slots: slots, Seed: seed, From: Moved, Move: move}
	s.log.write(Arriving, []Part{{Shard: s.number, Epoch: move, Operations: o.Encode()}})
}

// Bring records that the node has a shard from now on, under this epoch, with the data in ks.
func (l *Log) Bring(shard int, epoch uint64, ks *keyspace.Keyspace) {
	const move, chunk = 1, 1 << 20
	s := &Shard{log: l, number: shard, epoch: epoch, ks: ks}
	s.Arriving(move, ks)
	w := keyspace.NewSnapshotScan(ks, nil)
	defer w.Close()
	for more := true; more; {
		var ops []byte
		if ops, more = w.Next(chunk, true); len(ops) > 0 {
			s.Incoming(move, ks.Now(), ops)
			l.Pass()
		}
	}
	s.Arrived(move)
	s.Open(epoch, Moved, move)
	l.Pass()
}

// Incoming records data of the move. now is the shard's time.
func (s *Shard) Incoming(move uint64, now int64, ops []byte) {
	s.log.write(Incoming, []Part{{Shard: s.number, Epoch: move, Time: now, Operations: ops}})
}

// Arrived records that all data of the move is here.
func (s *Shard) Arrived(move uint64) {
	s.log.write(Arrived, []Part{{Shard: s.number, Epoch: move}})
}

// Settled tells whether all changes of the log's records have been made final on the shard: those of a saga have
// not while its record is there, as it has committed on another shard, and it still holds its keys here. What is
// copied of the shard then is exact at the log's position.
func (s *Shard) Settled() bool {
	l := s.log
	l.sagas.mu.Lock()
	defer l.sagas.mu.Unlock()
	for b := s.branches; b != nil; b = b.next {
		if b.of.at != 0 {
			return false
		}
	}
	return true
}

// Packed implements keyspace.Observer.
func (s *Shard) Packed(k *keyspace.Key, before []byte) {
	r := cmp.Or(s.theirs, s.own)
	r.PatchFrom = int(s.log.patchFrom.Load())
	r.Packed(k, before)
}

// Renamed implements keyspace.Observer.
func (s *Shard) Renamed(from, to *keyspace.Key) {
	s.touched.whole = true
	s.Observer.Renamed(from, to)
}

// Flushed implements keyspace.Observer.
func (s *Shard) Flushed(db int) {
	s.touched.whole = true
	s.Observer.Flushed(db)
}

// Swapped implements keyspace.Observer.
func (s *Shard) Swapped(a, b int) {
	s.touched.whole = true
	s.Observer.Swapped(a, b)
}

// part returns operations as the shard's part of a record.
func (s *Shard) part(ops []byte) Part {
	return Part{Shard: s.number, Epoch: s.epoch, Time: s.ks.Now(), Operations: ops}
}

// Done appends a record of the changes since the last one, and returns its position; 0: there were none.
func (s *Shard) Done() uint64 {
	s.touched.locate(s.own)
	ops := s.own.Cut()
	if len(ops) == 0 { // as after each command that only reads, or whose changes were undone
		s.touched.clear()
		return 0
	}
	s.parts = append(s.parts[:0], s.part(ops))
	s.changed(&s.touched, s.log.append(s.parts))
	return s.last
}

// Together appends one record of the changes of several shards since their last ones, and returns its
// position; 0: there were none. The caller owns the shards, which have the same log.
func Together(shards []*Shard) (at uint64) {
	first := shards[0]
	first.parts = first.parts[:0]
	for _, s := range shards {
		s.touched.locate(s.own)
		if ops := s.own.Cut(); len(ops) > 0 {
			first.parts = append(first.parts, s.part(ops))
		}
	}
	if len(first.parts) == 0 {
		for _, s := range shards {
			s.touched.clear()
		}
		return 0
	}
	at = first.log.append(first.parts)
	for _, s := range shards {
		if len(s.touched.at) > 0 || s.touched.whole {
			s.changed(&s.touched, at)
		}
	}
	return at
}

// locate adds the keys that r has recorded.
func (t *touched) locate(r *keyspace.Recorder) {
	r.Touched(func(k *keyspace.Key) {
		if len(t.at) < keyPositions {
			t.at = append(t.at, uint16(k.Hash%keyPositions))
		} else {
			t.whole = true
		}
	})
}

// changed updates the positions of the keys in t, after their record was appended, and clears t.
func (p *positions) changed(t *touched, at uint64) {
	for _, i := range t.at {
		p.keys[i] = at
	}
	if t.whole {
		p.all = at
	}
	t.clear()
	p.last = at
}

func (t *touched) clear() { t.at, t.whole = t.at[:0], false }

// Depend makes a reply depend on the last change of its key, or of the shard if k has no name.
func (s *Shard) Depend(k *keyspace.Key, out *reply.Writer) {
	committed := s.log.Committed()
	if s.last <= committed {
		return
	}
	after := s.last
	if len(k.Name) > 0 {
		after = max(s.all, s.keys[k.Hash%keyPositions])
	}
	if after > committed {
		out.After = max(out.After, after)
	}
}
