package health

import "github.com/troupedb/troupe/gateway/figures"

// importOf returns the import under way, as the node that runs it tells, or else any other; nil: there is none.
func importOf(c *Cluster) (known *figures.Import) {
	for i := range c.Nodes {
		if m := c.Nodes[i].Vitals.Import; m != nil && (known == nil || m.Here) {
			known = m
		}
	}
	return known
}

// importing says that clients cannot write, and offers the next step of the import.
func importing(c *Cluster) *Finding {
	m := importOf(c)
	if m == nil {
		return nil
	}
	f := &Finding{Name: "importing", Level: Well, Say: "The cluster follows " + m.Source + ".", Why: "Clients can read here, and write after the switch."}
	switch {
	case m.Problem != "":
		return warning("import", "The cluster does not have what "+m.Source+" has.", "Clients cannot write here, and may read old values: "+m.Problem+".").
			cured("End the import", "TROUPE IMPORT STOP")
	case !m.Follows:
		f.Say, f.Why = "The cluster imports from "+m.Source+".", "Clients can read here when all keys have come."
	case m.Checking:
		f.Why = "All keys are being compared. " + f.Why
	case m.Equal:
		f.Why = "A check has found all keys equal. " + f.Why
		return f.cured("Stop writes there, take them here", "TROUPE IMPORT SWITCH")
	default:
		return f.cured("Compare all keys", "TROUPE IMPORT CHECK")
	}
	return f
}
