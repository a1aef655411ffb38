package engine

import "github.com/troupedb/troupe/shard/txn"

// StageChanges makes the shard log the running saga's changes after the current task, instead of with the saga's
// commit; see txn.Tables.Stage. A step calls it if it has stored a chunk of a large value and more chunks follow. It
// does nothing in an inline saga.
func (c *Ctx) StageChanges() {
	if b := c.engine.branches.running; b != nil && c.engine.outbox.log != nil {
		b.stages = true
	}
}

// stage stages the changes of a branch. It must be called between outbox.beginSaga and endSteps.
func (e *Engine) stage(b *branch) {
	b.stages = false
	e.outbox.endSaga(b)
	e.outbox.log.Stage(&b.logged, b.logID())
	e.outbox.beginSaga()
}

// isRunning reports whether an attempt has a branch on the shard. Staged changes are dropped at the first tick at which
// it has none, which covers commits, aborts, and the attempts that a previous primary left behind.
func (e *Engine) isRunning(a txn.Attempt) bool {
	b := e.branches.live.Get(SagaID(a.Saga))
	return b != nil && b.attempt == a.Number
}
