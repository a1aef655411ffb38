package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/node/stats"
)

func checkCertificate(n *nodeStats) *Finding {
	left := n.Vitals.CertExpiry - n.At
	if n.Vitals.CertExpiry == 0 || left > certExpiryWarning.Milliseconds() {
		return nil
	}
	expiry := "has expired"
	if left > 0 {
		expiry = "expires in " + FormatSeconds(left/1000)
	}
	return warning("certificate", fmt.Sprintf("A certificate of %s %s.", n.name, expiry),
		"Nodes and clients cannot connect with an expired certificate. Renew "+n.Vitals.CertFile+
			". No restart is needed.")
}

func checkCredentials(n *nodeStats) *Finding {
	if len(n.Vitals.Problems) == 0 {
		return nil
	}
	return warning("credentials", "The credentials of "+n.name+" may not work after a restart.",
		"On "+n.name+", "+strings.Join(n.Vitals.Problems, ". Also, ")+".")
}

func checkHandshakes(n *nodeStats) (found *Finding) {
	for i := range n.status.Nodes {
		to := &n.status.Nodes[i]
		if reason := n.Vitals.Rejections[int(to.Number)]; reason != "" {
			found = found.merge(warning("handshake_failed",
				"Some nodes reject each other's certificates, TLS settings or cluster secret. "+
					"They cannot reconnect after a restart or a network failure.",
				fmt.Sprintf("The handshake from %s to %s fails: %s.", n.name, DisplayName(to), reason)))
		}
	}
	return found
}

// checkRotation reports a rotation that has not reached every node, or that leaves the old secret valid.
func checkRotation(c *Cluster) (found *Finding) {
	report := func(summary string) {
		found = found.merge(warning("credential_rotation", summary,
			"Complete the rotation on every node. Until then, the old credential may still work."))
	}
	if names := c.namesReporting(func(v *stats.Vitals) bool { return v.TwoSecrets }); names != "" {
		report("Two cluster secrets are accepted by " + names + ".")
	}
	if groups := c.groupNames(func(v *stats.Vitals) string { return v.NodeCAs }); len(groups) > 1 {
		report("The certificate authorities for nodes differ: " + strings.Join(groups, " versus ") + ".")
	}
	if groups := c.groupNames(func(v *stats.Vitals) string { return v.ClientCAs }); len(groups) > 1 {
		report("The certificate authorities for clients differ: " + strings.Join(groups, " versus ") + ".")
	}
	return found
}

// namesReporting returns the comma-separated names of the nodes whose vitals satisfy match.
func (c *Cluster) namesReporting(match func(*stats.Vitals) bool) string {
	var names []string
	for _, n := range c.nodesReporting(match) {
		names = append(names, DisplayName(n))
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// groupNames returns one list of names for each key other than "" that some nodes have.
func (c *Cluster) groupNames(key func(*stats.Vitals) string) (groups []string) {
	seen := map[string]bool{"": true}
	for i := range c.Nodes {
		if k := key(&c.Nodes[i].Vitals); !seen[k] {
			seen[k] = true
			groups = append(groups, c.namesReporting(func(v *stats.Vitals) bool { return key(v) == k }))
		}
	}
	slices.Sort(groups)
	return groups
}
