package rounds

import (
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// Step is the kind of a Request. The values are sent between nodes, so they must not change.
type Step uint8

// The steps. The Leader sends only the first three.
const (
	Probe Step = iota + 1
	Hold
	Upload
	Check     // verifies that the recipient can read the archive, before backup-url is set
	Hurry     // asks the leader for a round, because the sender's backlogs are half full or it needs a point
	ReadClock // asks a voter for its time
)

// Request is a message to a node.
type Request struct {
	Step Step
	// Round is the random ID of the round. It is 0 in a probe that only announces. In a Hurry request, it is the
	// argument for Leader.Hurry.
	Round     uint64
	URL       string
	ArchiveID uint64 // 0 until the leader has opened the archive
	// Announcement and Shards are set in a probe. Shards lists the recipient's shards.
	Announcement Announcement
	Shards       []Plan
	HoldLimit    time.Duration // in a hold, the time after which the recipient ends it by itself
	InlineLimit  int           // in an upload, the size up to which the sections are returned instead of stored
}

// Usage describes the space of an archive. It is zero until the archive has been measured.
type Usage struct {
	Bytes int64
	// Capacity is Bytes plus the store's free space, or 0 if the store reports no limit.
	Capacity int64
	// DailyGrowth is the recent change of Bytes, extrapolated to a day. It is 0 if that is unknown or negative.
	DailyGrowth int64
}

// Announcement is what the leader tells all nodes about the archive.
type Announcement struct {
	Condition Condition
	// Reason says in a sentence fragment why there are no new restore points. It is empty if there is no such reason.
	Reason string
	// Manifest and Round identify the newest manifest. They are zero unless the cluster owns the archive.
	Manifest, Round uint64
	// Point is the time of the cluster's newest restore point, or zero. PointAge is its age by the leader's clock.
	Point    time.Time
	PointAge time.Duration
	Owner    Ownership
	// Demands holds the IDs of requests that preceded the round of Point; see Leader.Hurry.
	Demands []uint64
	// Repair and Usage are zero unless the cluster owns the archive.
	Repair archive.Repair
	Usage  Usage
}

// Ownership describes the owner of the archive, which may be this cluster.
type Ownership struct {
	ID, Name string    // see archive.Manifest.OwnerID and archive.Owner
	Point    time.Time // the archive's newest restore point, or zero
	Active   bool      // The owner's next manifest is not overdue.
	TakenAt  time.Time // when this cluster last lost the archive, or zero if it never has
}

// Condition is the state of a cluster's backups.
type Condition uint8

// The conditions. Their values are sent between nodes, so they must not change.
const (
	Running Condition = iota
	Failing           // No round has succeeded for some seconds.
	Fenced            // The archive belongs to another cluster.
)

// String returns the name of the condition in logs and in JSON.
func (c Condition) String() string { return [...]string{"running", "failing", "fenced"}[c] }

// Plan tells a node how one of its shards relates to the newest manifest.
type Plan struct {
	Shard int
	Epoch uint64
	// Archived is the position up to which the archive has the shard's changes. It is nil if the shard cannot continue
	// the archive whatever its backlog holds.
	Archived *backlog.Position
	// BaseFrom is 0 unless the shard needs a base backup. That must begin after the manifest with this number.
	BaseFrom uint64
}

// Response is a node's response to a Request.
type Response struct {
	// In a probe, Changed means that the node has something to add to the archive.
	Changed bool
	Time    time.Time // the response to ReadClock
	// Events is set in an upload or, by a node without shards, in a probe that only announces.
	Events []archive.Event

	// The remaining fields are set in an upload.
	HoldExpired bool // The hold had already ended, so the node has uploaded nothing.
	Shards      []Report
	Inline      []byte
}

// Report is the result of an upload for one shard.
type Report struct {
	End backlog.Position
	// Continues reports whether the backlog had everything from Plan.Archived to End. If so, Section holds that.
	Continues bool
	Section   archive.Section
	Base      archive.Base // zero unless a base backup is complete, and consistent at or before End
}

// MaxEvents is the number of events that a node may report in one round.
const MaxEvents = 32

// Action is something that the Leader asks its driver to do. The driver passes the result to the method that the
// action's comment names.
type Action interface{ isAction() }

// Open initializes the archive and reads its newest manifest; see Leader.Opened.
type Open struct{}

// Broadcast sends requests concurrently, and waits for all of them; see Leader.Responded.
type Broadcast struct {
	Calls   []Call
	Timeout time.Duration
}

// Call is a request to one node.
type Call struct {
	To *topology.Member
	Request
}

// Result is the outcome of a Call.
type Result struct {
	Response
	Err error
}

// Commit creates a manifest; see Leader.Committed. If State is not nil, it must be stored first, and the result becomes
// Manifest.State.
type Commit struct {
	Manifest *archive.Manifest
	State    *archive.State
}

func (Open) isAction()      {}
func (Broadcast) isAction() {}
func (Commit) isAction()    {}
