package health

import (
	"cmp"

	"github.com/troupedb/troupe/gateway/node/stats"
)

// Standby returns the state of a cluster that follows an archive, or nil. It prefers the report of the catalog's
// leader, which applies the restore points, and otherwise uses that of the node that knows the newest point.
func (c *Cluster) Standby() (best *stats.Standby) {
	for i := range c.Nodes {
		switch s := c.Nodes[i].Vitals.Standby; {
		case s == nil:
		case c.Nodes[i].Number == int(c.Status.Leader):
			return s
		case best == nil || s.Point.After(best.Point):
			best = s
		}
	}
	return best
}

// checkStandby reports that clients cannot write because the cluster is a standby, and warns if it is not keeping up.
func checkStandby(c *Cluster) *Finding {
	s := c.Standby()
	if s == nil {
		return nil
	}
	lag, loading := FormatSeconds(int64(s.LagSeconds)), s.Phase == stats.StandbyLoading
	switch {
	case s.Phase == stats.StandbyStopped:
		return warning("standby_behind", "The standby has stopped following "+s.URL+", and is "+lag+" behind.",
			"It may have the better copy"+because(s.Problem)+" See `troupe standby status`.")
	case s.Behind && loading:
		detail := "Clients cannot read, and the standby cannot be promoted"
		if s.Problem == "" {
			detail += " until that has finished."
		} else {
			detail += because(s.Problem)
		}
		return warning("standby_behind", "The standby is still loading from "+s.URL+".", detail)
	case s.Behind:
		reason := ". Check that the source is taking restore points."
		if s.Problem != "" || s.Progress != "" {
			reason = because(cmp.Or(s.Problem, "it must reload, and is "+s.Progress))
		}
		return warning("standby_behind", "The standby is "+lag+" behind.",
			"Reads are stale, because it is not getting later points from "+s.URL+reason)
	case loading || s.Point.IsZero():
		return &Finding{Name: "standby", Level: OK, Summary: "The cluster is a standby of " + s.URL + ".",
			Detail: "Clients can read once it has loaded a restore point."}
	}
	return &Finding{Name: "standby", Level: OK,
		Summary: "The cluster is a standby of " + s.URL + ", " + lag + " behind.",
		Detail:  "Clients can read, but not write. For a failover or a drill, see `troupe standby promote --help`."}
}
