package coordinator

import (
	"context"
	"time"
)

// enableLogPollInterval is how often EnableLog checks for unfinished sagas.
const enableLogPollInterval = 5 * time.Millisecond

// EnableLog enables the node's change log, so that shards and sagas start appending to it. It returns once all earlier
// sagas have ended, because the log has no prepare records for them.
func (n *Node) EnableLog(ctx context.Context, c *Coordinators) error {
	n.opts.Log.Enable()
	for _, h := range n.Env.Shards {
		h.EnableLog()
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
