package engine

import (
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Recorder follows the data of a shard.
type Recorder interface {
	// Follow is called with the shard's data when that is replaced.
	Follow(ks *keyspace.Keyspace)
	// Done is called at the end of a command, or of anything else that may have changed data.
	Done()
}

// Events are keyspace events that are not published yet.
type Events []pendingEvent

// recording has those who follow the shard's changes.
type recording struct {
	effects        Effects
	recorder       Recorder                           // nil: nobody wants records
	changes        *changelog.Shard                   // nil: the node has no log, or it is asleep
	dormantLog     *changelog.Shard                   // changes as of WakeLog
	lookupNotifier func(k *keyspace.Key, missed bool) // see keyspace.Keyspace.Tell
	events         Events                             // of the command that runs, or of changes that are not in the log yet
	feedState
}

func newRecording(o *Options) recording {
	r := recording{effects: o.Effects, recorder: o.Recorder, changes: o.Changes}
	if r.changes != nil && r.changes.Log().Asleep() {
		r.changes, r.dormantLog = nil, r.changes
	}
	return r
}

// WakeLog makes the shard append to the node's log, which was asleep when the shard was made. The log has nothing of what
// was there before, nor all changes of sagas under way.
func (e *Engine) WakeLog() {
	if e.dormantLog != nil {
		e.changes, e.dormantLog = e.dormantLog, nil
		e.changes.AttachAtEpoch(e.KS, e.epoch)
	}
}

// Changelog returns the shard's part of the node's log, nil if there is none, or it is asleep.
func (r *recording) Changelog() *changelog.Shard { return r.changes }

// attach makes ks the data that is recorded.
func (r *recording) attach(ks *keyspace.Keyspace) {
	if r.recorder != nil {
		r.recorder.Follow(ks)
	}
	if r.changes != nil {
		r.changes.Attach(ks)
	}
}

// done is called after a command outside of sagas. It makes the reply depend on its changes.
func (r *recording) finishCommand(out *reply.Writer) {
	if r.changes != nil || r.feed != nil || len(r.events) > 0 {
		out.After = max(out.After, r.appendLog())
	}
}

// appendLog appends the changes since the last call to the log, as one record, and then publishes
// their events. It returns the record's position, 0 if nothing has changed.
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

// TakeEvents removes the events that are not published yet, and appends them to list. The caller publishes them with
// Tell once it is certain that their changes are not undone, and these are in the log.
func (r *recording) DrainEvents(list Events) Events {
	if len(r.events) > 0 {
		list = append(list, r.events...)
		clear(r.events)
		r.events = r.events[:0]
	}
	return list
}

// Tell publishes events.
func (r *recording) PublishEvents(events Events) {
	for _, n := range events {
		r.effects.Notify(n.db, n.class, n.event, n.key)
	}
}

// id returns the log's identity of the branch's saga.
func (b *branch) logID() changelog.Saga {
	return changelog.Saga{ID: uint64(b.saga), Attempt: b.attempt, InheritedFrom: uint64(b.inheritedFrom)}
}

// beginSaga attributes the changes from now on to the saga that endSaga names.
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

// committed is called when a saga has committed.
func (r *recording) commitBranch(b *branch) {
	if r.changes != nil {
		r.changes.Commit(&b.logged)
	}
	if r.feed != nil {
		r.feed.EndSaga(b.feedID(), true)
	}
	r.PublishEvents(b.events)
}

// undo undoes the changes of a saga by messages.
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
