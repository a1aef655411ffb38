package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/session"
)

// cutAfter is after how many milliseconds without a way a node would be down if it had failed.
const cutAfter = 5000

// cut is a way that is lost between two nodes which are both up.
type cut struct {
	from, to *session.NodeStatus
	millis   int64
}

// cuts returns the ways that nodes tell to be lost. Without a quorum it is not known who is up.
func (c *Cluster) cuts() (all []cut) {
	st := c.Status
	for i := range c.Nodes {
		from := st.Node(directory.MemberNumber(c.Nodes[i].Number))
		if from == nil || from.State == directory.Down.String() || !st.Quorum {
			continue
		}
		for j := range st.Nodes {
			to := &st.Nodes[j]
			if millis := c.Nodes[i].Vitals.Unreached[int(to.Number)]; millis >= cutAfter && to.State != directory.Down.String() {
				all = append(all, cut{from, to, millis})
			}
		}
	}
	return all
}

// cutOff tells whether a node is silent only for the one that is asked.
func (c *Cluster) cutOff(n directory.MemberNumber) bool {
	return slices.ContainsFunc(c.cuts(), func(w cut) bool { return w.from.Number == c.Status.Self && w.to.Number == n })
}

// wayCut are nodes that are up and do not reach each other.
func wayCut(c *Cluster) *Finding {
	all := c.cuts()
	if len(all) == 0 {
		return nil
	}
	var ways []string
	for i, w := range all {
		switch back := slices.IndexFunc(all, func(o cut) bool { return o.from == w.to && o.to == w.from }); {
		case back < 0:
			ways = append(ways, fmt.Sprintf("%s has not reached %s for %s", Called(w.from), Called(w.to), Span(w.millis/1000)))
		case back > i:
			ways = append(ways, fmt.Sprintf("%s and %s have not reached each other for %s", Called(w.from), Called(w.to), Span(w.millis/1000)))
		}
	}
	say := ways[0] + ", though both are up."
	if len(ways) > 1 {
		say = "Nodes that are up do not reach each other: " + strings.Join(ways, "; ") + "."
	}
	return &Finding{
		Name: "way_cut", Level: Bad, Say: say,
		Why: "Clients of the one get CLUSTERDOWN for keys of the other, and all clients for keys of a transaction that was under way between them. " +
			"Other nodes get the copies that one had of the other, and nobody takes over. Mend the network between them: look at routes and firewalls. Then all goes on by itself.",
	}
}
