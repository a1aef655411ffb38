package feed

import (
	"errors"

	"github.com/troupedb/troupe/shard/keyspace"
)

// keptCommands is how many bytes of memory for commands a shard keeps.
const maxReusedCommandBytes = 1 << 20

// ErrUntold is why a feed breaks when keys have changed and there is no command for that.
var ErrUnpropagated = errors.New("keys have changed in a way that no command tells")

// Shard collects the commands of one shard for the node's feed. The owner of the shard's mailbox uses it.
type Shard struct {
	Touched
	feed          *Feed
	number        int
	ks            *keyspace.Keyspace
	stopObserving func() // ends the observation of ks
	commands      []byte // that the feed does not have yet
	inSaga        bool   // they are those of a saga by messages
	sagas         map[Saga]bool
	undoing       bool // changes since the last entry may be those that undo others
}

// Shard begins to follow the data of a shard. No saga may have changed it that has not ended. Close must follow.
func (f *Feed) Shard(number int, ks *keyspace.Keyspace) *Shard {
	s := &Shard{feed: f, number: number, ks: ks, sagas: map[Saga]bool{}}
	s.stopObserving = ks.Observe(&s.Touched)
	return s
}

// Close stops following the data.
func (s *Shard) Close() { s.stopObserving() }

// Break breaks the node's feed.
func (s *Shard) Break(cause error) { s.feed.Break(cause) }

// Add adds a command. If a journal undoes the change that was just made, the command is dropped.
func (s *Shard) Add(flag Flag, db uint8, name string, args ...[]byte) {
	c, at := command{flag: flag, db: db, shard: s.number, number: s.feed.lastNumber.Add(1)}, len(s.commands)
	s.commands = c.append(s.commands, name, args)
	if !s.inSaga && s.ks.Journaling() {
		s.ks.AddUndo(func() { s.commands[at+flagOffset], s.undoing = byte(undone), true })
	}
}

// Gone adds the removal of a key that has expired or was evicted.
func (s *Shard) AddRemoval(k *keyspace.Key) {
	s.Count, s.Expired = s.Count-1, s.Expired+1
	s.Add(removal, k.DB, "DEL", k.Name)
}

// Told says that the commands which were added tell all changes so far.
func (s *Shard) MarkPropagated() {
	if s.Count > 0 && !s.inSaga && s.ks.Journaling() {
		s.ks.AddUndo(func() { s.undoing = true })
	}
	s.Touched = Touched{}
}

// Check breaks the feed if something has changed since Told.
func (s *Shard) CheckPropagated() {
	if s.Count > 0 && !s.undoing {
		s.Break(ErrUnpropagated)
	}
	s.Touched, s.undoing = Touched{}, false
}

// Done gives the commands so far to the feed, as one transaction.
func (s *Shard) Flush() {
	if s.CheckPropagated(); len(s.commands) > 0 {
		s.feed.add(entryChanges, Saga{}, s.drain())
	}
}

// cut removes the commands so far, and returns them. They are valid until the next Add.
func (s *Shard) drain() []byte {
	commands := s.commands
	if s.commands = commands[:0]; cap(commands) > maxReusedCommandBytes {
		s.commands = nil
	}
	return commands
}

// Together is Done for an inline transaction over several shards.
func FlushCombined(shards []*Shard) {
	first := shards[0]
	for _, s := range shards[1:] {
		first.commands = append(first.commands, s.drain()...)
	}
	first.Flush()
}

// Begin attributes commands to a saga by messages, until Ran.
func (s *Shard) BeginSagaTask() {
	s.Flush()
	s.inSaga = true
}

// Ran gives the feed the commands since Begin. reads tells that the saga only reads, on all shards.
func (s *Shard) EndSagaTask(id Saga, readOnly bool) {
	if s.inSaga = false; len(s.commands) > 0 || !readOnly {
		s.sagas[id] = true
		s.feed.add(entrySagaPart, id, s.drain())
	}
}

// End tells that a saga has committed on the shard, or was undone. Its keys are still locked.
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
