package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/node/control"
)

// checkWaitingNodes reports the nodes that are running, but are loading their data or must wait for other nodes.
func checkWaitingNodes(c *Cluster) *Finding {
	waits := c.Status.Waiting
	if len(waits) == 0 {
		return nil
	}
	f := &Finding{Name: "node_waiting", Level: Warn}
	var names, details []string
	for i, w := range waits {
		names, f.Reasons = append(names, w.Node), append(f.Reasons, w.Reason)
		if w.Shards > 0 || !c.Status.Quorum {
			f.Level = Critical
		}
		if i >= maxDetailedNodes {
			continue
		}
		lead := " It has waited "
		if w.Loading() {
			lead = " It has been loading for "
		}
		detail := w.Advice + lead + FormatSeconds(max(0, c.Now-w.Since)/1000)
		if w.Until != 0 {
			detail += fmt.Sprintf(", with %s left", FormatSeconds(max(0, w.Until-c.Now)/1000))
		}
		details = append(details, detail+".")
	}
	f.Nodes = names
	verb, activity := " is ", "loading data from disk."
	if len(waits) > 1 {
		verb = " are "
	}
	if slices.ContainsFunc(waits, func(w control.WaitStatus) bool { return !w.Loading() }) {
		activity = "waiting to join the cluster."
	}
	f.Summary = joinWords(names) + verb + activity
	f.Detail = strings.Join(details, " ") + alsoAffected(len(waits))
	return f
}
