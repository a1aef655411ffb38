package engine

import (
	"cmp"

	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Shadow verifies in tests that a shard's records reproduce its data; see package shadow. It takes no part in writing
// the log, which outbox.appendLog does.
type Shadow interface {
	// Follow is called with the shard's keyspace, initially and whenever it is replaced.
	Follow(ks *keyspace.Keyspace)
	// Done is called after every command, and after anything else that may have changed data.
	Done()
}

// Events is a list of keyspace events that have not been published yet.
type Events []Event

// outbox delivers a shard's changes to their consumers: the node's log, its search indexes, the feed for downstream
// servers, and the subscribers to keyspace events. It holds events back until their changes are in the log.
type outbox struct {
	ks          *keyspace.Keyspace
	indexer     keyspace.Indexer // may be nil
	versions    *VersionCounter
	log         *changelog.Shard // nil if the node has no log or the log is disabled
	disabledLog *changelog.Shard // becomes log when Engine.EnableLog is called
	feed        *feed.Shard      // nil if there are no downstream servers
	shadow      Shadow           // nil except in tests
	effects     Effects
	events      Events // events of the running command, or of changes that have not been logged yet
}

func newOutbox(opts *Options) outbox {
	o := outbox{effects: opts.Effects, shadow: opts.Shadow, log: opts.Changelog}
	o.indexer, o.versions = opts.Indexer, cmp.Or(opts.Versions, &VersionCounter{})
	if o.log != nil && o.log.Log().Disabled() {
		o.log, o.disabledLog = nil, o.log
	}
	return o
}

// attach starts recording the changes of ks.
func (o *outbox) attach(ks *keyspace.Keyspace) {
	o.ks = ks
	if o.indexer != nil {
		o.indexer.Attach(ks)
	}
	if o.shadow != nil {
		o.shadow.Follow(ks)
	}
	if o.log != nil {
		o.log.Attach(ks)
	}
}

// finishCommand logs the changes of a command that is not part of a saga, and makes its reply depend on them.
func (o *outbox) finishCommand(out *reply.Writer) {
	if o.log != nil || o.feed != nil || len(o.events) > 0 || o.ks.Indexed {
		out.WaitForPosition = max(out.WaitForPosition, o.appendLog())
	}
}

// appendLog appends the changes since the last call to the log as one record, and then publishes their events. It
// returns the record's position, or 0 if nothing has changed.
func (o *outbox) appendLog() (position uint64) {
	if o.log != nil {
		position = o.log.AppendRecord()
	}
	o.indexChanges()
	if o.feed != nil {
		o.feed.Flush()
	}
	if len(o.events) > 0 {
		o.publish(o.events)
		clear(o.events)
		o.events = o.events[:0]
	}
	return position
}

// publish publishes keyspace events.
func (o *outbox) publish(events Events) {
	for _, event := range events {
		o.effects.Notify(event)
	}
}

// logID returns the ID of the branch's saga in the log.
func (b *branch) logID() changelog.Saga {
	return changelog.Saga{ID: uint64(b.saga), Attempt: b.attempt}
}

// beginSaga attributes subsequent changes to a branch, until endSaga is called.
func (o *outbox) beginSaga(b *branch) {
	if o.log != nil {
		o.log.BeginSaga()
	}
	o.indexChanges()
	o.ks.Writer = uint64(b.saga)
}

func (o *outbox) endSaga(b *branch) {
	o.ks.Writer = 0
	if o.log != nil {
		o.log.EndSaga(&b.logged, b.logID())
	}
}

// commitBranch logs the changes of a committed saga and publishes its events.
func (o *outbox) commitBranch(b *branch) {
	switch {
	case o.log == nil:
	case b.prepared:
		o.log.EndPrepared(&b.logged, b.appliedAt)
	default:
		o.log.Commit(&b.logged)
	}
	if o.feed != nil {
		o.feed.EndSaga(b.feedID(), true)
	}
	o.publish(b.events)
}

// rollbackBranch undoes the changes of a message-based saga.
func (o *outbox) rollbackBranch(ks *keyspace.Keyspace, b *branch) {
	o.beginSaga(b)
	ks.Rollback(&b.journal)
	ks.Writer = 0
	if o.log != nil {
		o.log.DiscardSagaChanges()
		o.endSaga(b)
		o.log.Abort(&b.logged)
	}
	if o.feed != nil {
		o.feed.EndSaga(b.feedID(), false)
	}
}

// EnableLog makes the shard start appending to the node's log, if the log was disabled when the shard was created.
// Existing data and changes already made by running sagas are not logged.
func (e *Engine) EnableLog() {
	if o := &e.outbox; o.disabledLog != nil {
		o.log, o.disabledLog = o.disabledLog, nil
		o.log.AttachAtEpoch(e.KS, e.assignment.epoch)
	}
}

// Changelog returns the shard's writer for the node's log, or nil if there is no log or it is disabled.
func (e *Engine) Changelog() *changelog.Shard { return e.outbox.log }

// DrainEvents moves the unpublished events to the end of list and returns the extended list. The caller passes the list
// to PublishEvents once the changes are in the log and can no longer be rolled back.
func (e *Engine) DrainEvents(list Events) Events {
	if o := &e.outbox; len(o.events) > 0 {
		list = append(list, o.events...)
		clear(o.events)
		o.events = o.events[:0]
	}
	return list
}

// PublishEvents publishes keyspace events through Effects. It does not need the shard's mailbox lock.
func (e *Engine) PublishEvents(events Events) { e.outbox.publish(events) }
