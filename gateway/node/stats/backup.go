package stats

import (
	"strings"
	"time"
)

// Backup is a node's view of the cluster's continuous backup. Its JSON field names are a stable interface, and its
// texts contain neither control characters nor backticks.
type Backup struct {
	URL   string      `json:"url"`
	State BackupState `json:"state"`
	// Reason says in a sentence fragment why there are no new restore points, if that is known.
	Reason string `json:"reason,omitempty"`
	// Point is the time of the newest restore point in Unix milliseconds, or 0 if there is none. AgeMillis is its age,
	// or else the time since backups were turned on.
	Point     int64 `json:"point"`
	AgeMillis int64 `json:"age_ms"`
	// Owner is zero until the archive has been read.
	Owner  BackupOwner  `json:"owner,omitzero"`
	Usage  BackupUsage  `json:"usage,omitzero"`
	Damage BackupDamage `json:"damage,omitzero"`
}

// BackupUsage is the space of the cluster's own archive in bytes. Each field is 0 if it is unknown.
type BackupUsage struct {
	Bytes       int64 `json:"bytes"`
	Capacity    int64 `json:"capacity,omitzero"` // Bytes plus the free space of a directory's volume
	DailyGrowth int64 `json:"daily_growth,omitzero"`
}

// BackupDamage is the last damage that the cluster has found in its archive.
type BackupDamage struct {
	Cause string `json:"cause"` // such as "object NAME is missing"
	// Repaired is the time of the first later point that is intact, or zero if there is none yet.
	Repaired time.Time `json:"repaired,omitzero"`
}

// BackupOwner describes the cluster that owns an archive. That is another cluster only if the state is BackupFenced.
type BackupOwner struct {
	ID      string    `json:"id"` // the argument of `troupe backup take-over`
	Name    string    `json:"name"`
	Point   time.Time `json:"point,omitzero"`    // the archive's newest restore point
	Active  bool      `json:"active"`            // The owner has written to the archive recently.
	TakenAt time.Time `json:"taken_at,omitzero"` // when this cluster last lost the archive
}

// AwaitsPromotion reports whether backups are off until the standby s is promoted, because their archive is the one
// that it follows. s may be nil.
func (b *Backup) AwaitsPromotion(s *Standby) bool {
	return s != nil && (b.State == BackupFenced || strings.TrimRight(b.URL, "/") == strings.TrimRight(s.URL, "/"))
}

// BackupState summarizes how continuous backup is doing.
type BackupState string

// The values of BackupState.
const (
	BackupStarting BackupState = "starting" // There is no restore point yet.
	BackupRunning  BackupState = "running"
	BackupFailing  BackupState = "failing" // The last attempts have failed, but no restore point is overdue yet.
	BackupBehind   BackupState = "behind"  // A restore point is overdue.
	BackupDamaged  BackupState = "damaged" // The newest point needs a missing or corrupt object.
	BackupFenced   BackupState = "fenced"  // The archive belongs to another cluster.
)
