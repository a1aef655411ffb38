package health

import "github.com/troupedb/troupe/gateway/stats"

// importOf returns the import in progress, preferring the report of the node that runs it. It returns nil if there is
// none.
func importOf(c *Cluster) (known *stats.Import) {
	for i := range c.Nodes {
		if m := c.Nodes[i].Vitals.Import; m != nil && (known == nil || m.Local) {
			known = m
		}
	}
	return known
}

// checkImport reports that clients cannot write during an import, and offers the import's next step.
func checkImport(c *Cluster) *Finding {
	m := importOf(c)
	if m == nil {
		return nil
	}
	f := &Finding{Name: "importing", Level: OK, Summary: "The cluster is replicating from " + m.Source + ".",
		Detail: "Clients can read now, and can write after the switch."}
	switch {
	case m.Problem != "":
		return warning("import", "The cluster is out of sync with "+m.Source+".",
			"Clients cannot write and may read stale values: "+m.Problem+".").
			withAction("Stop the import", "TROUPE IMPORT STOP")
	case !m.Following:
		f.Summary, f.Detail = "The cluster is importing from "+m.Source+
			".", "Clients can read once the full sync has finished."
	case m.Checking:
		f.Detail = "All keys are being compared. " + f.Detail
	case m.Equal:
		f.Detail = "The last check found no differences. " + f.Detail
		return f.withAction("Switch writes to this cluster", "TROUPE IMPORT SWITCH")
	default:
		return f.withAction("Compare all keys", "TROUPE IMPORT CHECK")
	}
	return f
}
