package config

import (
	"fmt"
	"strings"

	"github.com/troupedb/troupe/shard/data/num"
)

// DefaultSave holds Redis's default save points: after an hour if there was any change, after five minutes if there
// were 100 changes, and after one minute if there were 10,000.
const DefaultSave = "3600 1 300 100 60 10000"

// Persistence holds the settings and state for snapshots and the on-disk log.
type Persistence struct {
	Points     []SavePoint
	StopWrites bool // stop-writes-on-bgsave-error
	Log        LogSettings
	Lineage    string // see SnapshotLineage
	Last       SaveRecord
}

// RejectsWrites reports whether writes must be rejected because the last save failed.
func (p *Persistence) RejectsWrites() bool { return p.StopWrites && len(p.Points) > 0 && p.Last.Failed }

// LogSettings holds the settings for the on-disk log of a node that was started with --dir.
type LogSettings struct {
	Sync string // appendfsync
	// The log is compacted into checkpoints once it is larger than both MinBytes and GrowthPercent of the previous
	// checkpoints. If GrowthPercent is 0, checkpoints are written only on request.
	GrowthPercent, MinBytes int64
}

// SaveRecord describes the last successful save on any node in the cluster.
type SaveRecord struct {
	At       int64  // Unix seconds, or 0 if there has been no save
	Changes  uint64 // sum of all shards' change counters, plus the function library version
	Sequence int64  // orders the cluster's snapshots even if the nodes' clocks disagree
	Failed   bool   // a later save attempt has failed
}

func (r SaveRecord) String() string {
	return fmt.Sprintf("%d %d %d %t", r.At, r.Changes, r.Sequence, r.Failed)
}

// parseSaveRecord parses the output of SaveRecord.String.
func parseSaveRecord(text string) (record SaveRecord) {
	// An empty string yields the zero value.
	_, _ = fmt.Sscanf(text, "%d %d %d %t", &record.At, &record.Changes, &record.Sequence, &record.Failed)
	return record
}

func (s *Store) persistence() *Persistence {
	points, _ := ParseSavePoints(s.text("save"))
	return &Persistence{
		Points: points, StopWrites: s.enabled("stop-writes-on-bgsave-error"),
		Lineage: s.text(SnapshotLineage), Last: parseSaveRecord(s.text(LastSave)),
		Log: LogSettings{
			Sync: s.text("appendfsync"), GrowthPercent: s.number("auto-aof-rewrite-percentage"),
			MinBytes: s.number("auto-aof-rewrite-min-size"),
		},
	}
}

// savePoints is the kind for the save setting: pairs of seconds and changes, or "" for none.
type savePoints struct{}

func (savePoints) parse(_ value, text string) (value, string) {
	if _, ok := ParseSavePoints(text); !ok {
		return value{}, "Invalid save parameters"
	}
	return value{text: text}, ""
}

// SavePoint triggers a save when both the time and the number of changes since the last save reach its thresholds.
type SavePoint struct{ Seconds, Changes int64 }

// ParseSavePoints parses a value of the save setting.
func ParseSavePoints(text string) (points []SavePoint, ok bool) {
	if text == "" {
		return nil, true
	}
	fields := strings.Split(text, " ")
	if len(fields)%2 != 0 {
		return nil, false
	}
	for ; len(fields) > 0; fields = fields[2:] {
		seconds, ok := num.ParseInt([]byte(fields[0]))
		changes, okChanges := num.ParseInt([]byte(fields[1]))
		if !ok || !okChanges || seconds < 1 || changes < 0 {
			return nil, false
		}
		points = append(points, SavePoint{seconds, changes})
	}
	return points, true
}
