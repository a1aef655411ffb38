package coordinator

import (
	"context"
	"time"

	"github.com/troupedb/troupe/shard/engine"
)

// wakePause is how often WakeLog looks for sagas that have not ended.
const enableLogPollInterval = 5 * time.Millisecond

// WakeLog makes the node's shards and sagas append to its log, if that is asleep. It returns once all sagas have ended that
// began before: the log knows nothing of what they have promised.
func (n *Node) EnableLog(ctx context.Context, c *Coordinators) error {
	n.o.Log.Wake()
	for _, h := range n.Env.Shards {
		h.Call((*engine.Engine).WakeLog)
	}
	for c.participants.local.HasUnlogged() {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(enableLogPollInterval):
		}
	}
	return nil
}
