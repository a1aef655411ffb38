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
	e.outbox.beginSaga(b)
}

// unstage drops the staged changes of a branch whose outcome has been logged. That must happen before its locks are
// released, because a seal or a snapshot that is waiting for them would otherwise copy all chunks in one step.
func (e *Engine) unstage(b *branch) {
	if e.outbox.log == nil {
		return
	}
	if op := e.KS.Txns.Unstage(txn.Attempt{Saga: uint64(b.saga), Number: b.attempt}); op != nil {
		e.outbox.log.LogTableChanges(op)
	}
}
