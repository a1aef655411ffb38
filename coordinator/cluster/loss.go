package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// lossReminderInterval is how often a node logs the unacknowledged data losses again.
const lossReminderInterval = 10 * time.Minute

// AcknowledgeLoss stops the reporting of all data losses up to and including the given ID.
func (c *Cluster) AcknowledgeLoss(ctx context.Context, through uint64) error {
	_, err := c.Propose(ctx, catalog.NewAcknowledgeLoss(through))
	return err
}

// logLosses logs the losses that have been added or acknowledged between before and current.
func (c *Cluster) logLosses(before, current []topology.Loss) {
	for _, loss := range current {
		if !slices.Contains(before, loss) {
			c.opts.Logger.Error("data lost", "id", loss.ID, "kind", loss.Kind.String(), "node", loss.Node,
				"shards", loss.Shards, "keys", loss.Keys, "at", time.UnixMilli(loss.At).Format(time.RFC3339),
				"action", fmt.Sprintf("check or restore the data, then run `troupe cluster acknowledge-loss %d`", loss.ID))
		}
	}
	for _, loss := range before {
		if !slices.Contains(current, loss) {
			c.opts.Logger.Warn("data loss acknowledged", "id", loss.ID)
		}
	}
}
