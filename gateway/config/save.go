package config

import (
	"fmt"
	"strings"

	"github.com/troupedb/troupe/shard/data/num"
)

// DefaultSave is Redis's: after an hour if anything has changed, after five minutes if 100 keys have, and after one if
// 10,000 have.
const DefaultSave = "3600 1 300 100 60 10000"

// Saving is how the keys are saved in a file.
type Persistence struct {
	Points     []SavePoint
	StopWrites bool // stop-writes-on-bgsave-error
	Log        LogSettings
	Lineage    string // see SnapshotLineage
	Last       SaveRecord
}

// Refuses tells whether writes are to be refused, as they could not be saved.
func (s *Persistence) RejectsWrites() bool { return s.StopWrites && len(s.Points) > 0 && s.Last.Failed }

// LogSettings are those of the log on the disk of a node with --dir.
type LogSettings struct {
	Sync string // appendfsync
	// Checkpoints replace the log once it has Least bytes, and Growth per cent more than the last ones; Growth 0: only
	// when they are asked for.
	GrowthPercent, MinBytes int64
}

// Saved tells of the last time that a node of the cluster has saved all keys.
type SaveRecord struct {
	At       int64  // Unix seconds, 0: never
	Changes  uint64 // the sum of the shards' change counters and the version of the function libraries
	Sequence int64  // orders the snapshots of the cluster, even if the clocks of its nodes disagree
	Failed   bool   // it was tried again since, in vain
}

func (s SaveRecord) String() string {
	return fmt.Sprintf("%d %d %d %t", s.At, s.Changes, s.Sequence, s.Failed)
}

// readSaved reads what String has written.
func parseSaveRecord(text string) (s SaveRecord) {
	_, _ = fmt.Sscanf(text, "%d %d %d %t", &s.At, &s.Changes, &s.Sequence, &s.Failed) // nothing: it was never saved
	return s
}

func (s *Store) persistence() *Persistence {
	points, _ := ParseSavePoints(s.text("save"))
	return &Persistence{
		Points: points, StopWrites: s.enabled("stop-writes-on-bgsave-error"),
		Lineage: s.text(SnapshotLineage), Last: parseSaveRecord(s.text(LastSave)),
		Log: LogSettings{
			Sync: s.text("appendfsync"), GrowthPercent: s.number("auto-aof-rewrite-percentage"), MinBytes: s.number("auto-aof-rewrite-min-size"),
		},
	}
}

// savePoints is save: pairs of seconds and changes, "" for none.
type savePoints struct{}

func (savePoints) parse(_ value, text string) (value, string) {
	if _, ok := ParseSavePoints(text); !ok {
		return value{}, "Invalid save parameters"
	}
	return value{text: text}, ""
}

// SavePoint tells to save if that many keys have changed and the last save is so many seconds ago.
type SavePoint struct{ Seconds, Changes int64 }

// SavePoints reads a value of save.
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
