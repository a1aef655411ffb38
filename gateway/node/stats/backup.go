package stats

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
