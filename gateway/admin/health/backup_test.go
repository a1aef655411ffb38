package health

import (
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/gateway/node/stats"
)

func TestBackupAlerts(t *testing.T) {
	const waiting = "4 of 12 shards are waiting for a base backup"
	running := &stats.Backup{State: stats.BackupRunning, Point: 99_000, AgeMillis: 1000}
	behind := &stats.Backup{URL: "/b", State: stats.BackupBehind, Point: 1, AgeMillis: 45_000, Reason: "disk full"}
	first := &stats.Backup{URL: "/b", State: stats.BackupBehind, AgeMillis: 45_000, Reason: waiting}
	failed := &stats.Backup{URL: "/b", State: stats.BackupBehind, AgeMillis: 45_000, Reason: waiting + ": denied"}
	fenced := &stats.Backup{URL: "/b", State: stats.BackupFenced, AgeMillis: 45_000, Owner: stats.BackupOwner{
		ID: "0a1b2c3d", Point: time.UnixMilli(1500).UTC(),
	}}
	for name, c := range map[string]struct {
		reports     [3]*stats.Backup // the second node is the leader
		alert, text string
	}{
		"off":                  {alert: "healthy"},
		"briefly failing":      {[3]*stats.Backup{1: {State: stats.BackupFailing}}, "healthy", ""},
		"one node is outdated": {[3]*stats.Backup{behind, running, running}, "healthy", ""},
		"no leader":            {[3]*stats.Backup{behind, nil, running}, "healthy", ""},
		"behind": {[3]*stats.Backup{behind, behind, behind}, "backup_behind",
			"is 45 s old. Later changes cannot be restored from /b: disk full."},
		"base backup fails": {[3]*stats.Backup{first, first, failed}, "backup_behind",
			"on for 45 s. The cluster's data cannot be restored from /b yet: " + waiting + ": denied (on c)."},
		"damaged": {[3]*stats.Backup{1: {Damage: stats.BackupDamage{Cause: "object x is missing"}}}, "backup_damaged",
			"object x is missing. The cluster is writing"},
		"enough space": {[3]*stats.Backup{1: {Usage: stats.BackupUsage{Bytes: 60, Capacity: 100}}}, "healthy", ""},
		"little space": {[3]*stats.Backup{1: {Usage: stats.BackupUsage{Bytes: 75, Capacity: 100}}}, "backup_space", ""},
		"fast growth": {[3]*stats.Backup{1: {Usage: stats.BackupUsage{Bytes: 20, Capacity: 100, DailyGrowth: 90}}},
			"backup_space", "a day"},
		"fenced": {[3]*stats.Backup{fenced, fenced, fenced}, "backup_fenced",
			"`troupe restore /b --at 1970-01-01T00:00:01.5Z --merge`, and then resume backups with " +
				"`troupe backup take-over 0a1b2c3d`"},
	} {
		cluster := reporting(threeNodeStatus(2))
		cluster.Status.Leader = 2
		for i, b := range c.reports {
			cluster.Nodes[i].Vitals.Backup = b
		}
		found := Evaluate(cluster)
		if f := found[0]; len(found) != 1 || f.Name != c.alert || !strings.Contains(f.Summary+" "+f.Detail, c.text) {
			t.Errorf("%s: %+v", name, found)
		}
	}
}

// TestPendingPromotion verifies that a promoted cluster is not advised to become a standby, which would lose its
// writes.
func TestPendingPromotion(t *testing.T) {
	cluster := reporting(threeNodeStatus(2))
	vitals := &cluster.Nodes[0].Vitals
	vitals.PromotionPending, vitals.Backup = true, &stats.Backup{State: stats.BackupFenced}
	if found := Evaluate(cluster); len(found) != 1 || found[0].Name != "promotion_pending" {
		t.Errorf("%+v", found)
	}
}
