package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// lossReminderInterval is how often a node repeats the unacknowledged losses of data in its log.
const lossReminderInterval = 10 * time.Minute

// AcknowledgeLoss ends the reporting of all losses of data up to and including an ID.
func (c *Cluster) AcknowledgeLoss(ctx context.Context, through uint64) error {
	_, err := c.Propose(ctx, catalog.NewAcknowledgeLoss(through))
	return err
}

// logLosses logs the losses that are new in current, and those that were acknowledged since before.
func (c *Cluster) logLosses(before, current []topology.Loss) {
	for _, loss := range current {
		if !slices.Contains(before, loss) {
			c.opts.Logger.Error("data was lost", "id", loss.ID, "kind", loss.Kind.String(), "node", loss.Node,
				"shards", loss.Shards, "keys", loss.Keys, "at", time.UnixMilli(loss.At).Format(time.RFC3339),
				"action", fmt.Sprintf("check or restore the data, then run `troupe cluster acknowledge-loss %d`", loss.ID))
		}
	}
	for _, loss := range before {
		if !slices.Contains(current, loss) {
			c.opts.Logger.Warn("loss of data acknowledged", "id", loss.ID)
		}
	}
}
