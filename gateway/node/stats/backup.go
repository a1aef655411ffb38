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
	Owner BackupOwner `json:"owner,omitzero"`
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
	BackupFenced   BackupState = "fenced"  // The archive belongs to another cluster.
)
