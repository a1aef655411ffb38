package engine

import "github.com/troupedb/troupe/shard/keyspace"

// ChangeBacklog applies and logs an operation of package backlog. It does nothing if the shard is closed or has no log,
// or if it is being sealed, because all copies of a sealed shard must stay identical.
func (e *Engine) ChangeBacklog(op []byte) {
	if !e.assignment.closed && !e.assignment.sealing && e.outbox.log != nil {
		e.outbox.appendLog()
		e.outbox.log.LogBacklogOp(op)
	}
}

// chargeBacklog makes the backlog of ks count toward the node's limit.
func (a *memoryAccount) chargeBacklog(ks *keyspace.Keyspace) {
	if a.node != nil {
		ks.Backlog.ChargeTo(&a.node.Backlogs)
	}
}
