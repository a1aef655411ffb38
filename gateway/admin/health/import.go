package health

import (
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// RunsImport reports whether n runs an import. An import cannot move to another node, so it stalls if n stops.
func (c *Cluster) RunsImport(n *control.NodeStatus) bool {
	report := c.report(n.Number)
	return report != nil && report.Vitals.Import != nil && report.Vitals.Import.Local
}

// currentImport returns the import in progress, or nil if there is none. It prefers the report from the node that is
// running the import.
func currentImport(c *Cluster) (current *stats.Import) {
	for i := range c.Nodes {
		if imp := c.Nodes[i].Vitals.Import; imp != nil && (current == nil || imp.Local) {
			current = imp
		}
	}
	return current
}

// checkImport reports an import in progress, during which clients cannot write, and suggests the next step.
func checkImport(c *Cluster) *Finding {
	imp := currentImport(c)
	if imp == nil {
		return nil
	}
	f := &Finding{Name: "importing", Level: OK, Summary: "The cluster is replicating from " + imp.Source + ".",
		Detail: "Clients can read now, and can write after the switch."}
	switch {
	case imp.Problem != "" && imp.Loading:
		return &Finding{Name: "import_interrupted", Level: Critical,
			Summary: "The import from " + imp.Source + " was interrupted while it was replacing all keys.",
			Detail: "Clients can neither read nor write: " + imp.Problem + ". Repeat the import or the restore. " +
				"Stopping it instead leaves the cluster with only a part of the keys."}
	case imp.Problem != "":
		return warning("import", "The cluster is out of sync with "+imp.Source+".",
			"Clients cannot write and may read stale values: "+imp.Problem+".").
			withAction("Stop the import", "TROUPE IMPORT STOP")
	case !imp.Following:
		f.Summary, f.Detail = "The cluster is importing from "+imp.Source+
			".", "Clients can read once the full sync has finished."
	case imp.Checking:
		f.Detail = "All keys are being compared. " + f.Detail
	case imp.WithoutPSYNC:
		f.Detail = "The source refuses PSYNC, so some keys may be out of date. Stop its writers, and run `troupe " +
			"import switch`, which compares all keys and lets clients write."
	case imp.Equal:
		f.Detail = "The last check found no differences. " + f.Detail
		return f.withAction("Switch writes to this cluster", "TROUPE IMPORT SWITCH")
	default:
		return f.withAction("Compare all keys", "TROUPE IMPORT CHECK")
	}
	return f
}
