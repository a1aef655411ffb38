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
	stopObserving     func()             // ends the observation of ks
	commandRecorder   *keyspace.Recorder // changes of commands and inline transactions
	sagaRecorder      *keyspace.Recorder // changes of the saga by messages that runs, nil: none does
	branches          *Branch            // a list of the sagas by messages that have changed something here
	savedAllKeys      bool               // touched.whole as of Begin
	touched           touchedKeys        // scratch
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
type touchedKeys struct {
	buckets []uint16 // indexes in positions.keys
	allKeys bool     // all of them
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
func (s *Shard) Attach(ks *keyspace.Keyspace) {
	if s.stopObserving != nil {
		s.stopObserving()
	}
	for s.branches != nil {
		s.Abort(s.branches)
	}
	s.ks, s.commandRecorder = ks, keyspace.NewDetachedRecorder(ks)
	s.Observer, s.stopObserving = s.commandRecorder, ks.Observe(s)
}

// Open records that the node has the shard, under the epoch of the records that follow.
func (s *Shard) Open(epoch uint64, from Origin, move uint64) {
	s.epoch = epoch
	first, slots, seed := s.ks.Params()
	o := OpenInfo{First: first, Slots: slots, Seed: seed, From: from, Move: move}
	p := s.part(o.Encode())
	s.last = s.log.write(Opened, []Part{p})
	s.all = s.last
}

// Join makes the shard append to the log, with all that ks has left out. Its epoch is as of Open.
func (s *Shard) AttachAtEpoch(ks *keyspace.Keyspace, epoch uint64) {
	s.epoch = epoch
	s.Attach(ks)
}

// Close records that another node has the shard.
func (s *Shard) Close() { s.log.write(Closed, []Part{s.part(nil)}) }

// Arriving records that a move begins to bring the shard to this node. What it brings will be in ks.
func (s *Shard) LogMoveStarted(move uint64, ks *keyspace.Keyspace) {
	first, slots, seed := ks.Params()
	o := OpenInfo{First: first, Slots: slots, Seed: seed, From: Moved, Move: move}
	s.log.write(MoveStarted, []Part{{Shard: s.number, Epoch: move, Operations: o.Encode()}})
}

// Bring records that the node has a shard from now on, under this epoch, with the data in ks.
func (l *Log) LogShardData(shard int, epoch uint64, ks *keyspace.Keyspace) {
	const move, chunk = 1, 1 << 20
	s := &Shard{log: l, number: shard, epoch: epoch, ks: ks}
	s.LogMoveStarted(move, ks)
	w := keyspace.NewSnapshotScan(ks, nil)
	defer w.Close()
	for more := true; more; {
		var ops []byte
		if ops, more = w.Next(chunk, true); len(ops) > 0 {
			s.LogMoveData(move, ks.Now(), ops)
			l.Flush()
		}
	}
	s.LogMoveFinished(move)
	s.Open(epoch, Moved, move)
	l.Flush()
}

// Incoming records data of the move. now is the shard's time.
func (s *Shard) LogMoveData(move uint64, now int64, ops []byte) {
	s.log.write(MoveData, []Part{{Shard: s.number, Epoch: move, Time: now, Operations: ops}})
}

// Arrived records that all data of the move is here.
func (s *Shard) LogMoveFinished(move uint64) {
	s.log.write(MoveFinished, []Part{{Shard: s.number, Epoch: move}})
}

// Settled tells whether all changes of the log's records have been made final on the shard: those of a saga have
// not while its record is there, as it has committed on another shard, and it still holds its keys here. What is
// copied of the shard then is exact at the log's position.
func (s *Shard) CaughtUp() bool {
	l := s.log
	l.sagas.mu.Lock()
	defer l.sagas.mu.Unlock()
	for b := s.branches; b != nil; b = b.next {
		if b.saga.commitPos != 0 {
			return false
		}
	}
	return true
}

// Packed implements keyspace.Observer.
func (s *Shard) Packed(k *keyspace.Key, before []byte) {
	r := cmp.Or(s.sagaRecorder, s.commandRecorder)
	r.PatchFrom = int(s.log.patchFrom.Load())
	r.Packed(k, before)
}

// Renamed implements keyspace.Observer.
func (s *Shard) Renamed(from, to *keyspace.Key) {
	s.touched.allKeys = true
	s.Observer.Renamed(from, to)
}

// Flushed implements keyspace.Observer.
func (s *Shard) Flushed(db int) {
	s.touched.allKeys = true
	s.Observer.Flushed(db)
}

// Swapped implements keyspace.Observer.
func (s *Shard) Swapped(a, b int) {
	s.touched.allKeys = true
	s.Observer.Swapped(a, b)
}

// part returns operations as the shard's part of a record.
func (s *Shard) part(ops []byte) Part {
	return Part{Shard: s.number, Epoch: s.epoch, Time: s.ks.Now(), Operations: ops}
}

// Done appends a record of the changes since the last one, and returns its position; 0: there were none.
func (s *Shard) AppendRecord() uint64 {
	s.touched.addFrom(s.commandRecorder)
	ops := s.commandRecorder.Drain()
	if len(ops) == 0 { // as after each command that only reads, or whose changes were undone
		s.touched.clear()
		return 0
	}
	s.parts = append(s.parts[:0], s.part(ops))
	s.advance(&s.touched, s.log.append(s.parts))
	return s.last
}

// Together appends one record of the changes of several shards since their last ones, and returns its
// position; 0: there were none. The caller owns the shards, which have the same log.
func AppendCombined(shards []*Shard) (at uint64) {
	first := shards[0]
	first.parts = first.parts[:0]
	for _, s := range shards {
		s.touched.addFrom(s.commandRecorder)
		if ops := s.commandRecorder.Drain(); len(ops) > 0 {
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
		if len(s.touched.buckets) > 0 || s.touched.allKeys {
			s.advance(&s.touched, at)
		}
	}
	return at
}

// locate adds the keys that r has recorded.
func (t *touchedKeys) addFrom(r *keyspace.Recorder) {
	r.EachTouched(func(k *keyspace.Key) {
		if len(t.buckets) < keyPositions {
			t.buckets = append(t.buckets, uint16(k.Hash%keyPositions))
		} else {
			t.allKeys = true
		}
	})
}

// changed updates the positions of the keys in t, after their record was appended, and clears t.
func (p *positions) advance(t *touchedKeys, at uint64) {
	for _, i := range t.buckets {
		p.keys[i] = at
	}
	if t.allKeys {
		p.all = at
	}
	t.clear()
	p.last = at
}

func (t *touchedKeys) clear() { t.buckets, t.allKeys = t.buckets[:0], false }

// Depend makes a reply depend on the last change of its key, or of the shard if k has no name.
func (s *Shard) AddDependency(k *keyspace.Key, out *reply.Writer) {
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
