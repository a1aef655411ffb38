package health

import (
	"fmt"
	"strings"
)

// checkWaitingNodes reports the nodes that are running, but whose joins must wait for other nodes.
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
		detail := w.Advice + " It has waited " + FormatSeconds(max(0, c.Now-w.Since)/1000)
		if w.Until != 0 {
			detail += fmt.Sprintf(", with %s left", FormatSeconds(max(0, w.Until-c.Now)/1000))
		}
		details = append(details, detail+".")
	}
	f.Nodes = names
	f.Summary = joinWords(names) + " is waiting to join the cluster."
	if len(waits) > 1 {
		f.Summary = joinWords(names) + " are waiting to join the cluster."
	}
	f.Detail = strings.Join(details, " ") + alsoAffected(len(waits))
	return f
}
