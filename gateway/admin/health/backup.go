package health

import (
	"fmt"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/suggest"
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
	if len(c.nodesReporting(func(v *stats.Vitals) bool { return v.Superseded })) > 0 {
		return supersededFinding(b)
	}
	if len(c.nodesReporting(func(v *stats.Vitals) bool { return v.PromotionPending })) > 0 {
		return &Finding{Name: "promotion_pending", Level: Critical,
			Summary: "The former source is not fenced, because this cluster's promotion is not in the archive yet.",
			Detail: "Make sure that no client writes to the source. This cluster records the promotion as soon as it " +
				"can write to the store, and cannot back up to that archive until then."}
	}
	if b == nil || c.BackupUnknown(b) || b.AwaitsPromotion(c.Standby()) {
		return nil
	}
	age := FormatSeconds(b.AgeMillis / 1000)
	switch {
	case b.State == stats.BackupFenced:
		return fencedFinding(b)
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

// damageAlertPeriod is how long damage is reported after its repair, which usually takes only seconds.
const damageAlertPeriod = time.Hour

// checkBackupDamage reports missing or corrupt objects in the archive.
func checkBackupDamage(c *Cluster) *Finding {
	b := c.Backup()
	if b == nil || b.Damage.Cause == "" {
		return nil
	}
	cause := "In " + b.URL + ", " + b.Damage.Cause + ". "
	advice := " Find out what changes the archive, such as a lifecycle rule. To see which points are affected, run " +
		"`troupe backup verify " + suggest.Quote(b.URL) + "`."
	switch repaired := b.Damage.Repaired; {
	case repaired.IsZero():
		return &Finding{Name: "backup_damaged", Level: Critical, Summary: "The newest restore point is damaged.",
			Detail: cause + "The cluster is writing new base backups of the affected shards." + advice}
	case time.UnixMilli(c.Now).Sub(repaired) < damageAlertPeriod:
		return warning("backup_damaged", "Some earlier restore points are damaged.",
			cause+"The points since "+repaired.Format(time.RFC3339Nano)+" do not need that object."+advice)
	}
	return nil
}

// backupSpaceWarning is the fraction of its capacity at which an archive is reported, while there is still room for the
// base backups that pruning may need.
const backupSpaceWarning = 0.7

// checkBackupSpace reports an archive that has used most of its space, or will fill it within a day.
func checkBackupSpace(c *Cluster) *Finding {
	b := c.Backup()
	if b == nil || b.Usage.Capacity == 0 {
		return nil
	}
	u := b.Usage
	if float64(u.Bytes) < backupSpaceWarning*float64(u.Capacity) && u.Bytes+u.DailyGrowth < u.Capacity {
		return nil
	}
	return warning("backup_space", "The backup archive is running out of space.", DescribeUsage(u)+
		" Backups stop when its volume is full. Enlarge that, or see `troupe backup prune --help` to delete old "+
		"points now. A lower backup-retention then keeps the archive smaller.")
}

// DescribeUsage describes the space of an archive in one sentence.
func DescribeUsage(u stats.BackupUsage) string {
	text := "The archive holds " + FormatBytes(float64(u.Bytes))
	if u.DailyGrowth > 0 {
		text += " and grows by " + FormatBytes(float64(u.DailyGrowth)) + " a day"
	}
	if u.Capacity > 0 {
		text += ", with " + FormatBytes(float64(u.Capacity-u.Bytes)) + " free"
	}
	return text + "."
}

// fencedFinding says how to resolve the ownership of an archive that belongs to another cluster.
func fencedFinding(b *stats.Backup) *Finding {
	o, takeOver := &b.Owner, "`troupe backup take-over "+b.Owner.ID+"`"
	f := &Finding{
		Name: "backup_fenced", Level: Critical,
		Summary: "Nothing is being backed up, because the archive belongs to another cluster.",
		Detail:  DescribeOwner(b),
	}
	switch {
	case !o.TakenAt.IsZero():
		f.Detail += " This cluster lost it at " + o.TakenAt.Format(time.RFC3339) + ". If that was a mistake, get it " +
			"back with " + takeOver + "."
	case o.Point.IsZero():
		f.Detail += " If this cluster replaces the owner, resume backups with " + takeOver + "."
	default:
		f.Detail += " If this cluster replaces the owner, first get any missing data with `troupe restore " +
			suggest.Quote(b.URL) + " --at " + o.Point.Format(time.RFC3339Nano) + " --merge`, and then resume " +
			"backups with " + takeOver + ". If this cluster started empty, add --users and --settings to the " +
			"restore, because applications may otherwise be unable to log in."
	}
	f.Detail += " Otherwise, as in a drill, clear this cluster's backup-url, give it a location of its own, or make " +
		"the cluster a standby."
	return f
}

// DescribeOwner describes the owner of a fenced cluster's archive in one sentence.
func DescribeOwner(b *stats.Backup) string {
	activity := "is not known to have written to it recently"
	if b.Owner.Active {
		activity = "may still be running, because it has just written to it"
	}
	return fmt.Sprintf("%s belongs to another cluster named %.64q (owner ID %s), which %s.", b.URL, b.Owner.Name,
		b.Owner.ID, activity)
}

// supersededFinding lists the decisions that end the refusal of writes after a standby's promotion. b may be nil.
func supersededFinding(b *stats.Backup) *Finding {
	f := &Finding{
		Name: "superseded", Level: Critical,
		Summary: "Writes are refused, because a standby of this cluster has been promoted.",
		Detail:  "Reads may be stale, so point the clients at the promoted cluster.",
	}
	if b != nil && b.State == stats.BackupFenced {
		f.Detail += " To follow that cluster and discard the data here, run `troupe standby start " +
			suggest.Quote(b.URL) + "`. If the promotion was a mistake, resume writes and backups here with " +
			"`troupe backup take-over " + b.Owner.ID + "`."
	}
	f.Detail += " To resume only writes, which needs no access to the archive, run `troupe backup allow-writes`."
	return f
}

// because ends a sentence with a reason, which may be empty.
func because(reason string) string {
	if reason == "" {
		return ". See the log of the catalog's leader."
	}
	return ": " + strings.TrimSuffix(reason, ".") + "."
}
