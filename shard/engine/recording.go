package engine

import (
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Recorder observes the data of a shard.
type Recorder interface {
	// Follow is called with the shard's keyspace, initially and whenever it is replaced.
	Follow(ks *keyspace.Keyspace)
	// Done is called after every command, and after anything else that may have changed data.
	Done()
}

// Events is a list of keyspace events that have not been published yet.
type Events []pendingEvent

// recording holds the consumers of a shard's changes.
type recording struct {
	effects        Effects
	recorder       Recorder                           // optional
	changes        *changelog.Shard                   // nil if the node has no log or the log is asleep
	dormantLog     *changelog.Shard                   // becomes changes when WakeLog is called
	lookupNotifier func(k *keyspace.Key, missed bool) // see keyspace.Keyspace.OnNewOrMiss
	// events of the running command, or of changes that have not been logged yet.
	events Events
	feedState
}

func newRecording(o *Options) recording {
	r := recording{effects: o.Effects, recorder: o.Recorder, changes: o.Changes}
	if r.changes != nil && r.changes.Log().Asleep() {
		r.changes, r.dormantLog = nil, r.changes
	}
	return r
}

// WakeLog makes the shard start appending to the node's log, which was asleep when the shard was created. The log
// contains neither the existing data nor the earlier changes of running sagas.
func (e *Engine) WakeLog() {
	if e.dormantLog != nil {
		e.changes, e.dormantLog = e.dormantLog, nil
		e.changes.AttachAtEpoch(e.KS, e.epoch)
	}
}

// Changelog returns the shard's part of the node's log, or nil if there is no log or it is asleep.
func (r *recording) Changelog() *changelog.Shard { return r.changes }

// attach starts recording the changes of ks.
func (r *recording) attach(ks *keyspace.Keyspace) {
	if r.recorder != nil {
		r.recorder.Follow(ks)
	}
	if r.changes != nil {
		r.changes.Attach(ks)
	}
}

// finishCommand logs the changes of a command that is not part of a saga, and makes its reply depend on them.
func (r *recording) finishCommand(out *reply.Writer) {
	if r.changes != nil || r.feed != nil || len(r.events) > 0 {
		out.After = max(out.After, r.appendLog())
	}
}

// appendLog appends the changes since the last call to the log as one record, and then publishes their events. It
// returns the record's position, or 0 if nothing has changed.
func (r *recording) appendLog() (at uint64) {
	if r.changes != nil {
		at = r.changes.AppendRecord()
	}
	if r.feed != nil {
		r.feed.Flush()
	}
	if len(r.events) > 0 {
		r.PublishEvents(r.events)
		clear(r.events)
		r.events = r.events[:0]
	}
	return at
}

// DrainEvents moves the unpublished events to the end of list and returns the result. The caller passes it to
// PublishEvents once the changes are in the log and can no longer be rolled back.
func (r *recording) DrainEvents(list Events) Events {
	if len(r.events) > 0 {
		list = append(list, r.events...)
		clear(r.events)
		r.events = r.events[:0]
	}
	return list
}

// PublishEvents publishes keyspace events through Effects. It does not need the shard's mailbox lock.
func (r *recording) PublishEvents(events Events) {
	for _, n := range events {
		r.effects.Notify(n.db, n.class, n.event, n.key)
	}
}

// logID returns the ID by which the log knows the branch's saga.
func (b *branch) logID() changelog.Saga {
	return changelog.Saga{ID: uint64(b.saga), Attempt: b.attempt, InheritedFrom: uint64(b.inheritedFrom)}
}

// beginSaga attributes subsequent changes to the branch that will be passed to endSaga.
func (r *recording) beginSaga() {
	if r.changes != nil {
		r.changes.BeginSaga()
	}
}

func (r *recording) endSaga(b *branch) {
	if r.changes != nil {
		r.changes.EndSaga(&b.logged, b.logID())
	}
}

// commitBranch logs the changes of a committed saga and publishes its events.
func (r *recording) commitBranch(b *branch) {
	if r.changes != nil {
		r.changes.Commit(&b.logged)
	}
	if r.feed != nil {
		r.feed.EndSaga(b.feedID(), true)
	}
	r.PublishEvents(b.events)
}

// rollbackBranch undoes the changes of a message-based saga.
func (r *recording) rollbackBranch(ks *keyspace.Keyspace, b *branch) {
	r.beginSaga()
	ks.Rollback(&b.journal)
	if r.endSaga(b); r.changes != nil {
		r.changes.Abort(&b.logged)
	}
	if r.feed != nil {
		r.feed.EndSaga(b.feedID(), false)
	}
}
