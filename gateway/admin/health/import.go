package health

import "github.com/troupedb/troupe/gateway/stats"

// importOf returns the import under way, as the node that runs it tells, or else any other; nil: there is none.
func importOf(c *Cluster) (known *stats.Import) {
	for i := range c.Nodes {
		if m := c.Nodes[i].Vitals.Import; m != nil && (known == nil || m.Local) {
			known = m
		}
	}
	return known
}

// importing says that clients cannot write, and offers the next step of the import.
func checkImport(c *Cluster) *Finding {
	m := importOf(c)
	if m == nil {
		return nil
	}
	f := &Finding{Name: "importing", Level: OK, Summary: "The cluster follows " + m.Source + ".", Detail: "Clients can read here, and write after the switch."}
	switch {
	case m.Problem != "":
		return warning("import", "The cluster does not have what "+m.Source+" has.", "Clients cannot write here, and may read old values: "+m.Problem+".").
			withAction("End the import", "TROUPE IMPORT STOP")
	case !m.Following:
		f.Summary, f.Detail = "The cluster imports from "+m.Source+".", "Clients can read here when all keys have come."
	case m.Checking:
		f.Detail = "All keys are being compared. " + f.Detail
	case m.Equal:
		f.Detail = "A check has found all keys equal. " + f.Detail
		return f.withAction("Stop writes there, take them here", "TROUPE IMPORT SWITCH")
	default:
		return f.withAction("Compare all keys", "TROUPE IMPORT CHECK")
	}
	return f
}
