package health

import (
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// Backup returns the state of the cluster's backups, or nil if they are off. It prefers the report of the catalog's
// leader, which takes the restore points, and otherwise uses that of the node that knows the newest point.
func (c *Cluster) Backup() *stats.Backup {
	var best *stats.Backup
	for i := range c.Nodes {
		switch b := c.Nodes[i].Vitals.Backup; {
		case b == nil:
		case c.Nodes[i].Number == int(c.Status.Leader):
			return c.withNodeReason(*b)
		case best == nil || b.Point > best.Point:
			best = b
		}
	}
	if best == nil {
		return nil
	}
	return c.withNodeReason(*best)
}

// BackupUnknown reports whether b, which may be nil, says nothing about the cluster's backups. A node that has started
// without quorum has not heard of any restore point, and may not know that backups are on.
func (c *Cluster) BackupUnknown(b *stats.Backup) bool {
	return !c.Status.Quorum && (b == nil || b.Point == 0)
}

// withNodeReason adds to b what only one node knows, such as why its base backup has failed.
func (c *Cluster) withNodeReason(b stats.Backup) *stats.Backup {
	for i := range c.Nodes {
		other := c.Nodes[i].Vitals.Backup
		if other != nil && other.State == b.State && other.Reason != b.Reason &&
			strings.HasPrefix(other.Reason, b.Reason) {
			b.Reason = other.Reason + " (on " + NameOf(c.Status, topology.MemberNumber(c.Nodes[i].Number)) + ")"
			break
		}
	}
	return &b
}

// checkBackup reports backups that have stopped. A fenced cluster is usually behind too, but raises only one alert.
func checkBackup(c *Cluster) *Finding {
	b := c.Backup()
	if b == nil || c.BackupUnknown(b) {
		return nil
	}
	age := FormatSeconds(b.AgeMillis / 1000)
	switch {
	case b.State == stats.BackupFenced && c.standby() != nil: // It takes the archive over once it is promoted.
		return nil
	case b.State == stats.BackupFenced:
		return warning("backup_fenced", "The cluster may not write to its backup archive.",
			"No changes are being backed up to "+b.URL+because(b.Reason))
	case b.State != stats.BackupBehind:
		return nil
	case b.Point == 0:
		return warning("backup_behind", "There is no restore point, although backups have been on for "+age+".",
			"The cluster's data cannot be restored from "+b.URL+" yet"+because(b.Reason))
	}
	return warning("backup_behind", "The newest restore point is "+age+" old.",
		"Later changes cannot be restored from "+b.URL+because(b.Reason)+
			" If the backlog fills up, some shards need a new base backup.")
}

// because ends a sentence with a reason, which may be empty.
func because(reason string) string {
	if reason == "" {
		return ". See the log of the catalog's leader."
	}
	return ": " + strings.TrimSuffix(reason, ".") + "."
}
