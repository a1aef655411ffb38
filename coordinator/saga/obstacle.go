package saga

import (
	"slices"

	"github.com/troupedb/troupe/shard/engine"
)

// Obstacle describes what has kept a call from running inline, if the call may do without a coordinator nevertheless.
type Obstacle struct {
	Kind  ObstacleKind
	Shard int
	// DB and Key are not set for a BusyShard. The Obstacle owns the memory of Key.
	DB  int
	Key []byte
	// BehindRemoteWaiter means that the call may block, and that a waiter of another node is queued on its LockedKey.
	BehindRemoteWaiter bool
}

// ObstacleKind classifies obstacles.
type ObstacleKind uint8

const (
	// BusyShard means that another goroutine was using one of the call's shards.
	BusyShard ObstacleKind = iota
	// LockedKey means that a saga held or awaited the lock on one of the call's keys.
	LockedKey
)

// Is reports whether the obstacle, which may be nil, is of the given kind.
func (o *Obstacle) Is(kind ObstacleKind) bool { return o != nil && o.Kind == kind }

// meetsLock reports whether a saga's lock prevents the call from using a key. That counts as an obstacle unless sagas
// of other nodes are queueing for the key. It is then unlikely ever to be free, so the call must queue as a saga too.
func (r *Runner) meetsLock(call *Call, shard, db int, name []byte) bool {
	if !r.txn.KeyBlocked(shard, db, name, r.now) {
		return false
	}
	self := r.env.Incarnation()
	isRemote := func(id engine.SagaID) bool { return IncarnationOf(id) != self }
	if !r.keepsTurn(call) && !r.txn.AwaitedBy(shard, db, name, isRemote) {
		call.Obstacle = &Obstacle{
			Kind: LockedKey, Shard: shard, DB: db, Key: slices.Clone(name),
			BehindRemoteWaiter: call.Block != nil && r.txn.HasRemoteWaiter(shard, db, name),
		}
	}
	return true
}

func (r *Runner) keepsTurn(call *Call) bool {
	keepsTurn := r.env.registry.commands[call.Cmd.ID].KeepsTurn
	return keepsTurn != nil && keepsTurn(call.Args)
}

// maxFirstKeyBytes limits Call.FirstKey, and with that the buffer in which a Runner keeps it.
const maxFirstKeyBytes = 4 << 10

// noteFirstKey keeps the key of a step for Call.FirstKey, if the call has neither declared nor used another.
func (r *Runner) noteFirstKey(s *Step) {
	if len(r.keys)+len(r.firstKey) == 0 && s.Key > 0 && s.Each == nil && len(s.Args[s.Key]) <= maxFirstKeyBytes {
		r.firstKey = append(r.firstKey, s.Args[s.Key]...)
	}
}
