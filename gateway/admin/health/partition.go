package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
)

// cutAfter is after how many milliseconds without a way a node would be down if it had failed.
const partitionMillis = 5000

// cut is a way that is lost between two nodes which are both up.
type partition struct {
	from, to *session.NodeStatus
	millis   int64
}

// cuts returns the ways that nodes tell to be lost. Without a quorum it is not known who is up.
func (c *Cluster) partitions() (all []partition) {
	st := c.Status
	for i := range c.Nodes {
		from := st.Node(topology.MemberNumber(c.Nodes[i].Number))
		if from == nil || from.State == topology.Down.String() || !st.Quorum {
			continue
		}
		for j := range st.Nodes {
			to := &st.Nodes[j]
			if millis := c.Nodes[i].Vitals.Unreachable[int(to.Number)]; millis >= partitionMillis && to.State != topology.Down.String() {
				all = append(all, partition{from, to, millis})
			}
		}
	}
	return all
}

// cutOff tells whether a node is silent only for the one that is asked.
func (c *Cluster) partitionedFrom(n topology.MemberNumber) bool {
	return slices.ContainsFunc(c.partitions(), func(w partition) bool { return w.from.Number == c.Status.Self && w.to.Number == n })
}

// wayCut are nodes that are up and do not reach each other.
func checkPartitions(c *Cluster) *Finding {
	all := c.partitions()
	if len(all) == 0 {
		return nil
	}
	var pairs []string
	for i, w := range all {
		switch back := slices.IndexFunc(all, func(o partition) bool { return o.from == w.to && o.to == w.from }); {
		case back < 0:
			pairs = append(pairs, fmt.Sprintf("%s has not reached %s for %s", DisplayName(w.from), DisplayName(w.to), FormatSeconds(w.millis/1000)))
		case back > i:
			pairs = append(pairs, fmt.Sprintf("%s and %s have not reached each other for %s", DisplayName(w.from), DisplayName(w.to), FormatSeconds(w.millis/1000)))
		}
	}
	summary := pairs[0] + ", though both are up."
	if len(pairs) > 1 {
		summary = "Nodes that are up do not reach each other: " + strings.Join(pairs, "; ") + "."
	}
	return &Finding{
		Name: "way_cut", Level: Critical, Summary: summary,
		Detail: "Clients of the one get CLUSTERDOWN for keys of the other, and all clients for keys of a transaction that was under way between them. " +
			"Other nodes get the copies that one had of the other, and nobody takes over. Mend the network between them: look at routes and firewalls. Then all goes on by itself.",
	}
}
