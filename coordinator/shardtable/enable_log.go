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
	tb.configure(logSetting, (*shard.Handle).EnableLog)
	for slices.ContainsFunc(tb.All(), (*shard.Handle).HasUnloggedSagas) {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(enableLogPollInterval):
		}
	}
	return nil
}
