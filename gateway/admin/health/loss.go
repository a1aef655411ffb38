package health

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/control"
)

// checkDataLoss reports the data losses that no operator has acknowledged. The finding is Critical so that it alerts
// immediately and cannot be silenced.
func checkDataLoss(c *Cluster) *Finding {
	losses := c.Status.Losses
	if len(losses) == 0 {
		return nil
	}
	var details []string
	for _, loss := range losses {
		details = append(details,
			fmt.Sprintf("%s ago, %s.", FormatSeconds(max(0, c.Now-loss.At)/1000), DescribeLoss(loss)))
	}
	details = append(details, "Check the data and restore what is missing. This is reported until you acknowledge it.")
	f := &Finding{Name: "data_lost", Level: Critical, Summary: "Data was lost.", Detail: strings.Join(details, " ")}
	return f.withAction("Acknowledge the loss",
		"TROUPE ACKNOWLEDGE-LOSS "+strconv.FormatUint(losses[len(losses)-1].ID, 10))
}

// DescribeLoss describes a data loss, as a sentence without the final period.
func DescribeLoss(loss control.LossStatus) string {
	shards := Plural(strconv.Itoa(loss.Shards), "shard") + " of " + cmp.Or(loss.Node, "the cluster")
	switch {
	case loss.Kind == topology.LossStaleReplica.String():
		return shards + " failed over to a stale replica, so the writes since it left the in-sync set are lost"
	case loss.Kind == topology.LossPowerFailure.String():
		return shards + " lost any writes that were not yet on disk when the power failed"
	case loss.Keys > 0:
		return fmt.Sprintf("%s restarted empty, losing about %s", shards, Plural(FormatCount(loss.Keys), "key"))
	}
	return shards + " restarted empty; no keys had been reported there"
}
