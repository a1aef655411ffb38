package audit

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/command/acl"
)

// maxDataEvents is the number of events that DataEvents returns.
const maxDataEvents = 10

// DataEvent is an action that has deleted or restored many keys at once.
type DataEvent struct {
	At    int64  `json:"at"`    // Unix milliseconds
	Label string `json:"label"` // one word
	Text  string `json:"text"`  // holds neither data nor secrets
	User  string `json:"user,omitempty"`
}

// DataEvents returns the latest such actions, oldest first. Like Recent, it includes those of earlier runs.
func (l *Log) DataEvents() []DataEvent {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.dataEvents)
}

// rememberDataEvent keeps e apart from the other entries if it is a DataEvent. The caller must hold mu.
func (l *Log) rememberDataEvent(e *Entry) {
	isImport := func(action string, args int) bool {
		return e.Action == "troupe|import" && len(e.Args) == args && strings.EqualFold(e.Args[0], action)
	}
	event := DataEvent{At: int64(e.Time), User: e.User}
	switch {
	case slices.Contains([]string{"flushall", "flushdb", "swapdb"}, e.Action) && len(e.Args) <= 2:
		event.Label, event.Text = strings.ToUpper(e.Action), describeFlushes([]Entry{*e})
	case isImport("files", 1):
		event.Label, event.Text = "restore", "Start of a restore that replaces all keys"
	case isImport("merged", 2) && e.Args[1] == "1":
		event.Label, event.Text = "merge", "Merge of 1 key from a backup"
	case isImport("merged", 2):
		event.Label, event.Text = "merge", "Merge of "+e.Args[1]+" keys from a backup"
	default:
		return
	}
	if e.User == acl.Node.Name {
		event.Text, event.User = event.Text+", as a part of a restore or an import", ""
	}
	if e.OutcomeUnknown {
		event.Text += " (outcome unknown)"
	}
	l.dataEvents = append(l.dataEvents[max(0, len(l.dataEvents)+1-maxDataEvents):], event)
}
