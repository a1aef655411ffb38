package changelog

import (
	"cmp"
	"fmt"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// keyBuckets is the number of buckets into which a shard hashes its keys. The shard records the position of the last
// change in each bucket, and a read waits for the position of its key's bucket.
const keyBuckets = 1024

// Shard collects the changes of one shard and turns them into a log record at the end of each command or transaction.
// Only the holder of the shard's mailbox lock may use it.
type Shard struct {
	keyspace.Observer // the active recorder: commandRecorder or sagaRecorder
	log               *Log
	number            int
	epoch             uint64
	ks                *keyspace.Keyspace
	backlog           *backlog.Backlog   // that of ks
	stopObserving     func()             // unregisters the Shard as an observer of ks
	commandRecorder   *keyspace.Recorder // changes of commands and inline transactions
	sagaRecorder      *keyspace.Recorder // changes of the running message-based saga, or nil
	branches          *Branch            // linked list of the message-based sagas that have changed this shard
	savedAllKeys      bool               // touched.allKeys at the time of BeginSaga
	touched           touchedKeys        // scratch
	parts             []Part             // scratch
	tableOps          []byte             // scratch
	positions
}

// positions holds the log positions on which a shard's replies depend.
type positions struct {
	last uint64             // the shard's last record
	all  uint64             // the last change that affected all keys
	keys [keyBuckets]uint64 // the last change in each hash bucket
}

// touchedKeys identifies the keys that a record changes.
type touchedKeys struct {
	buckets []uint16 // indexes into positions.keys
	allKeys bool     // every key counts as changed
}

// Shard returns a new Shard with the given number, or nil if l is nil. Call Attach before using it.
func (l *Log) Shard(number int) *Shard {
	if l == nil {
		return nil
	}
	return &Shard{log: l, number: number, epoch: 1}
}

// Log returns the log that the shard's records go to.
func (s *Shard) Log() *Log { return s.log }

// Attach makes ks the shard's keyspace. Subsequent changes to ks are logged, but its current contents are not. The
// buffered changes of any running sagas are discarded.
func (s *Shard) Attach(ks *keyspace.Keyspace) {
	if s.stopObserving != nil {
		s.stopObserving()
	}
	for s.branches != nil {
		s.Abort(s.branches)
	}
	s.ks, s.backlog, s.commandRecorder = ks, ks.Backlog, keyspace.NewDetachedRecorder(ks)
	s.Observer, s.stopObserving = s.commandRecorder, ks.Observe(s)
}

// LogOpened logs that the node is the shard's primary under epoch. Subsequent records carry that epoch.
// info says where the data came from; LogOpened fills in the slots and the seed.
func (s *Shard) LogOpened(epoch uint64, info OpenInfo) {
	s.epoch = epoch
	info.First, info.Slots, info.Seed = s.ks.Params()
	p := s.part(info.Encode())
	s.last = s.log.write(Opened, []Part{p})
	s.all = s.last
}

// AttachAtEpoch sets the epoch and calls Attach. It does not log an Opened record.
func (s *Shard) AttachAtEpoch(ks *keyspace.Keyspace, epoch uint64) {
	s.epoch = epoch
	s.Attach(ks)
}

// LogClosed logs that another node has become the shard's primary. base is where the shard was switched over, or zero
// if it left in any other way. The shard must not have changed since its base, because all copies must be identical
// (replication.md, invariant I3).
func (s *Shard) LogClosed(base topology.Base) {
	if invariants.Enabled && base != (topology.Base{}) && s.last > base.Position {
		panic(fmt.Sprintf("changelog: shard %d changed at %d, after its base at %d", s.number, s.last, base.Position))
	}
	s.log.write(Closed, []Part{s.part(appendBase(nil, base))})
}

// LogMoveStarted logs that the shard has started moving to this node. ks is the keyspace that will receive the data.
func (s *Shard) LogMoveStarted(move uint64, ks *keyspace.Keyspace) {
	first, slots, seed := ks.Params()
	info := OpenInfo{First: first, Slots: slots, Seed: seed, From: Moved, Move: move}
	s.log.write(MoveStarted, []Part{{Shard: s.number, Epoch: move, Operations: info.Encode()}})
}

// LogShardData logs all data in ks, followed by a record that opens the shard with that data under epoch. The data is
// logged as if it had arrived by a shard move.
func (l *Log) LogShardData(shard int, epoch uint64, ks *keyspace.Keyspace) {
	const move, chunk = 1, 1 << 20
	s := &Shard{log: l, number: shard, epoch: epoch, ks: ks}
	s.LogMoveStarted(move, ks)
	scan := keyspace.NewSnapshotScan(ks, nil)
	defer scan.Close()
	for hasMore := true; hasMore; {
		var ops []byte
		if ops, hasMore = scan.Next(chunk, true); len(ops) > 0 {
			s.LogMoveData(move, ks.Now(), ops)
			l.Flush()
		}
	}
	s.LogMoveFinished(move)
	s.LogOpened(epoch, OpenInfo{From: Moved, Move: move})
	l.Flush()
}

// LogMoveData logs data that a move has delivered. now is the shard's time in Unix milliseconds.
func (s *Shard) LogMoveData(move uint64, now int64, ops []byte) {
	s.log.write(MoveData, []Part{{Shard: s.number, Epoch: move, Time: now, Operations: ops}})
}

// LogMoveAborted logs that the data of the move is no longer needed.
func (s *Shard) LogMoveAborted(move uint64) {
	s.log.write(MoveAborted, []Part{{Shard: s.number, Epoch: move}})
}

// LogMoveFinished logs that all data of the move has arrived.
func (s *Shard) LogMoveFinished(move uint64) {
	s.log.write(MoveFinished, []Part{{Shard: s.number, Epoch: move}})
}

// CaughtUp reports whether all logged changes are final on this shard, so that a snapshot taken now is consistent with
// the log's position. It returns false while a saga has committed on another shard but still holds its locks here,
// because that saga is already in the log.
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
	r.MinPatchBytes = int(s.log.minPatchBytes.Load())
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

// KeyPatterns implements keyspace.KeyPatternsObserver. The patterns never change as part of a saga.
func (s *Shard) KeyPatterns(next *topology.KeyPatterns) {
	s.touched.allKeys = true
	s.commandRecorder.KeyPatterns(next)
}

// StandbyPosition implements keyspace.StandbyObserver.
func (s *Shard) StandbyPosition(next string) {
	cmp.Or(s.sagaRecorder, s.commandRecorder).StandbyPosition(next)
}

// DefinitionsChange implements keyspace.DefinitionObserver.
func (s *Shard) DefinitionsChange(previous, next *keyspace.Definitions) {
	s.touched.allKeys = true
	cmp.Or(s.sagaRecorder, s.commandRecorder).DefinitionsChange(previous, next)
}

// part wraps ops in a Part for this shard.
func (s *Shard) part(ops []byte) Part {
	return Part{Shard: s.number, Epoch: s.epoch, Time: s.ks.Now(), Operations: ops, backlog: s.backlog}
}

// LogBacklogOp applies an operation of package backlog to the shard's backlog, and logs it. Both happen under one lock,
// because Log.CommitSaga appends to the backlog without the shard's mailbox lock.
func (s *Shard) LogBacklogOp(op []byte) {
	p := s.part(keyspace.AppendBacklogOp(nil, op))
	p.backlog = nil
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	if err := s.backlog.Apply(op); err != nil {
		panic(err)
	}
	s.last = s.log.writeLocked(Changes, []Part{p})
	s.log.Expedite(s.last)
}

// AppendRecord appends a record of the changes since the previous record and returns its position, or 0 if there were
// no changes.
func (s *Shard) AppendRecord() uint64 {
	s.touched.addFrom(s.commandRecorder)
	ops, tail := s.commandRecorder.DrainBorrowing()
	if len(ops) == 0 { // the command only read, or its changes were rolled back
		s.touched.clear()
		return 0
	}
	s.parts = append(s.parts[:0], s.part(ops))
	s.parts[0].tail = tail
	s.advance(&s.touched, s.log.append(s.parts))
	return s.last
}

// HasPendingChanges reports whether the shard has changed, outside a message-based saga, since its last record.
func (s *Shard) HasPendingChanges() bool { return s.commandRecorder.HasChanges() }

// AppendCombined appends a single record with the pending changes of several shards and returns its position, or 0 if
// there were no changes. The shards must share one log, and the caller must hold all their mailbox locks.
func AppendCombined(shards []*Shard) (position uint64) {
	first := shards[0]
	first.parts = first.parts[:0]
	for _, s := range shards {
		s.touched.addFrom(s.commandRecorder)
		if ops, tail := s.commandRecorder.DrainBorrowing(); len(ops) > 0 {
			first.parts = append(first.parts, s.part(ops))
			first.parts[len(first.parts)-1].tail = tail
		}
	}
	if len(first.parts) == 0 {
		for _, s := range shards {
			s.touched.clear()
		}
		return 0
	}
	position = first.log.append(first.parts)
	for _, s := range shards {
		if len(s.touched.buckets) > 0 || s.touched.allKeys {
			s.advance(&s.touched, position)
		}
	}
	return position
}

// addFrom adds the keys that r has recorded.
func (t *touchedKeys) addFrom(r *keyspace.Recorder) {
	r.EachTouched(func(k *keyspace.Key) {
		if len(t.buckets) < keyBuckets {
			t.buckets = append(t.buckets, uint16(k.Hash%keyBuckets))
		} else {
			t.allKeys = true
		}
	})
}

// advance notes that the keys in t were changed by the record at position, and clears t.
func (p *positions) advance(t *touchedKeys, position uint64) {
	for _, i := range t.buckets {
		p.keys[i] = position
	}
	if t.allKeys {
		p.all = position
	}
	t.clear()
	p.last = position
}

func (t *touchedKeys) clear() { t.buckets, t.allKeys = t.buckets[:0], false }

// AddDependency makes a reply wait for the last change to the key k, or for the last change to the shard if k has no
// name.
func (s *Shard) AddDependency(k *keyspace.Key, out *reply.Writer) {
	committed := s.log.Committed()
	if s.last <= committed {
		return
	}
	position := s.last
	if len(k.Name) > 0 {
		position = max(s.all, s.keys[k.Hash%keyBuckets])
	}
	if position > committed {
		out.WaitForPosition = max(out.WaitForPosition, position)
	}
}
