package feed

import (
	"encoding/binary"
	"errors"
	"math"

	spec "github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/keyspace"
)

// maxReusedCommandBytes is the largest command buffer that a shard keeps for reuse.
const maxReusedCommandBytes = 1 << 20

// ErrUnpropagated breaks a feed when keys have changed and no command describes the change.
var ErrUnpropagated = errors.New("keys changed in a way that cannot be propagated as a command")

// Shard collects the commands of one shard for the node's feed. Only the holder of the shard's mailbox lock may use it.
type Shard struct {
	Touched
	feed          *Feed
	number        int
	ks            *keyspace.Keyspace
	stopObserving func() // unregisters Touched as an observer of ks
	commands      []byte // not yet added to the feed
	inSaga        bool   // the commands belong to a message-based saga
	sagas         map[Saga]bool
	undoing       bool // changes since the last entry may be part of a rollback
}

// Shard starts observing a shard's keyspace, which must contain no uncommitted saga changes. The caller must close the
// returned Shard.
func (f *Feed) Shard(number int, ks *keyspace.Keyspace) *Shard {
	s := &Shard{feed: f, number: number, ks: ks, sagas: map[Saga]bool{}}
	s.stopObserving = ks.Observe(&s.Touched)
	return s
}

// Close stops observing the data.
func (s *Shard) Close() { s.stopObserving() }

// Break breaks the node's feed.
func (s *Shard) Break(cause error) { s.feed.Break(cause) }

// Add adds a command for the change that was just made. If a journal rolls that change back, the command is dropped.
func (s *Shard) Add(flag Flag, db uint8, name string, args ...[]byte) {
	c, start := command{flag: flag, db: db, shard: s.number, number: s.feed.lastNumber.Add(1)}, len(s.commands)
	s.commands = c.append(s.commands, name, args)
	if !s.inSaga && s.ks.Journaling() {
		s.ks.AddUndo(func() { s.commands[start+flagOffset], s.undoing = byte(undone), true })
	}
}

// Requirement holds the RDB versions that Redis and Valkey must be able to read in order to apply a change, and the
// modules that they must have. The zero value allows every server.
type Requirement struct {
	Redis, Valkey int
	Modules       spec.ModuleSet
}

// Never is the version in a Requirement that no release meets.
const Never = math.MaxUint8

// Require records which servers can apply the current change. See Merger.Required.
func (s *Shard) Require(r Requirement) {
	s.Add(requirement, 0, "", []byte{byte(r.Redis), byte(r.Valkey)}, []byte{byte(r.Modules)})
}

// RequireVersion is like Require for a change that Valkey cannot apply.
func (s *Shard) RequireVersion(version int) { s.Require(Requirement{Redis: version, Valkey: Never}) }

// DeleteCommand returns the command with which a downstream server deletes a key. lazy makes that server free the
// value in the background.
func DeleteCommand(lazy bool) string {
	if lazy {
		return "UNLINK"
	}
	return "DEL"
}

// AddRemoval adds a DeleteCommand for a key that has expired or been evicted. The command accounts for the observed
// removal, which is therefore subtracted from Count.
func (s *Shard) AddRemoval(k *keyspace.Key, lazy bool) {
	s.Count, s.Expired = s.Count-1, s.Expired+1
	s.Add(removal, k.DB, DeleteCommand(lazy), k.Name)
}

// AddFieldRemoval is like AddRemoval for expired fields of a hash, whose removal was observed as the given number of
// changes.
func (s *Shard) AddFieldRemoval(k *keyspace.Key, names [][]byte, changes int) {
	s.Count, s.Expired = s.Count-changes, s.Expired+1
	s.Add(removal, k.DB, "HDEL", append([][]byte{k.Name}, names...)...)
}

// MarkPropagated records that the commands added so far account for every observed change.
func (s *Shard) MarkPropagated() {
	if s.Count > 0 && !s.inSaga && s.ks.Journaling() {
		s.ks.AddUndo(func() { s.undoing = true })
	}
	s.Touched = Touched{}
}

// CheckPropagated breaks the feed if anything has changed since MarkPropagated, unless a rollback may have made the
// change. It then forgets the observed changes.
func (s *Shard) CheckPropagated() {
	if s.Count > 0 && !s.undoing {
		s.Break(ErrUnpropagated)
	}
	s.Touched, s.undoing = Touched{}, false
}

// Flush adds the collected commands to the feed as one transaction.
func (s *Shard) Flush() {
	s.CheckPropagated()
	if len(s.commands) > 0 {
		s.feed.add(entryChanges, Saga{}, s.drain())
	}
}

// drain removes and returns the collected commands. They are valid until the next Add.
func (s *Shard) drain() []byte {
	commands := s.commands
	s.commands = commands[:0]
	if cap(commands) > maxReusedCommandBytes {
		s.commands = nil
	}
	return commands
}

// FlushCombined adds the commands collected by several shards to the feed as one transaction. It is used for inline
// transactions.
func FlushCombined(shards []*Shard) {
	first := shards[0]
	for _, s := range shards[1:] {
		first.commands = append(first.commands, s.drain()...)
	}
	first.Flush()
}

// BeginSagaTask attributes subsequent commands to a message-based saga, until EndSagaTask.
func (s *Shard) BeginSagaTask() {
	s.Flush()
	s.inSaga = true
}

// SetSequence gives a number to the saga's subsequent commands on the shard, by which they are ordered among those of
// other shards. Until the first call, the number is 0. It must not decrease.
func (s *Shard) SetSequence(n uint64) { s.Add(sequence, 0, "", binary.AppendUvarint(nil, n)) }

// EndSagaTask adds the commands collected since BeginSagaTask to the feed. readOnly means that the saga writes on no
// shard. Any other saga gets an entry even if there are no commands.
func (s *Shard) EndSagaTask(id Saga, readOnly bool) {
	s.inSaga = false
	if len(s.commands) > 0 || !readOnly {
		s.sagas[id] = true
		s.feed.add(entrySagaPart, id, s.drain())
	}
}

// EndSaga records that a saga has committed or rolled back on the shard. It is called while the saga's keys are still
// locked.
func (s *Shard) EndSaga(id Saga, commit bool) {
	kind := entryCommitted
	if !commit {
		kind, s.Touched = entryAborted, Touched{}
	}
	if s.sagas[id] {
		delete(s.sagas, id)
		s.feed.add(kind, id, nil)
	}
}
