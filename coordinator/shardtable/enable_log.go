package shardtable

import (
	"context"
	"slices"
	"time"

	"github.com/troupedb/troupe/shard"
)

// enableLogPollInterval is how often EnableLog checks for unfinished sagas.
const enableLogPollInterval = 5 * time.Millisecond

// EnableLog enables the node's change log, so that shards and sagas start appending to it. It returns once all earlier
// sagas have ended, because the log lacks their changes.
func (tb *Table) EnableLog(ctx context.Context) error {
	tb.opts.Log.Enable()
	for _, h := range tb.handles {
		h.EnableLog()
	}
	for slices.ContainsFunc(tb.handles, (*shard.Handle).HasUnloggedSagas) {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(enableLogPollInterval):
		}
	}
	return nil
}
