package stats

import (
	"strings"
	"time"
	"unicode"
)

// Standby is a node's view of a cluster that follows a backup archive. Its JSON field names are a stable interface.
type Standby struct {
	URL   string       `json:"url"`
	Phase StandbyPhase `json:"phase"`
	// Point is the time of the restore point that the cluster serves, or has served before it began to reload. It is
	// zero until the cluster has loaded a point from URL, and briefly after the node has started.
	Point time.Time `json:"point,omitzero"`
	// LagSeconds is the age of Point by the node's clock, or 0 if Point is zero.
	LagSeconds float64 `json:"lag_seconds"`
	// Behind is set if the next point is more than 30 s overdue, the standby has stopped, or its first load has failed.
	Behind bool `json:"behind"`
	// Progress describes a download or load that is running, as in "downloading, 40% done".
	Progress string `json:"progress,omitempty"`
	// Problem says why the cluster is not getting newer points, without a full stop. It is empty if there is no
	// problem.
	Problem string `json:"problem,omitempty"`
}

// StandbyPhase says what a standby is doing.
type StandbyPhase string

// The phases of a standby.
const (
	StandbyLoading   StandbyPhase = "loading" // It has no complete point, so clients get LOADING.
	StandbyFollowing StandbyPhase = "following"
	StandbyStopped   StandbyPhase = "stopped" // It keeps its point, because it may have data that its source has lost.
)

// Printable replaces the characters with which a store or an archive could control a terminal, or present its own text
// as a suggested command.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '`' || !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text)
}
