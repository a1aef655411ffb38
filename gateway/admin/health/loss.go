package health

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
)

// dataLost reports the losses of data that no operator has acknowledged. Its level is Bad so that it alerts at once
// and cannot be silenced.
func checkDataLoss(c *Cluster) *Finding {
	losses := c.Status.Losses
	if len(losses) == 0 {
		return nil
	}
	var why []string
	for _, loss := range losses {
		why = append(why, fmt.Sprintf("%s ago, %s.", FormatSeconds(max(0, c.Now-loss.At)/1000), DescribeLoss(loss)))
	}
	why = append(why, "Check the data and restore what is missing. This is reported until you acknowledge it.")
	f := &Finding{Name: "data_lost", Level: Critical, Summary: "Data was lost.", Detail: strings.Join(why, " ")}
	return f.withAction("Acknowledge the loss", "TROUPE ACKNOWLEDGE-LOSS "+strconv.FormatUint(losses[len(losses)-1].ID, 10))
}

// DescribeLoss says what was lost, as a sentence without its full stop.
func DescribeLoss(loss session.LossStatus) string {
	shards := Plural(strconv.Itoa(loss.Shards), "shard") + " of " + cmp.Or(loss.Node, "the cluster")
	switch {
	case loss.Kind == topology.LossStaleReplica.String():
		return shards + " failed over to a stale replica, so the writes since it left the in-sync set are lost"
	case loss.Kind == topology.LossPowerFailure.String():
		return shards + " lost the writes that were not on disk yet when the power failed, if there were any"
	case loss.Keys > 0:
		return fmt.Sprintf("%s restarted empty, which lost about %s", shards, Plural(FormatCount(loss.Keys), "key"))
	}
	return shards + " restarted empty, although no keys had been reported there"
}
