package upstream

import (
	"cmp"
	"fmt"
	"time"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
)

// Status is the reply to TROUPE IMPORT. Its JSON field names are a stable interface.
type Status struct {
	Phase    phases.Phase `json:"phase"`
	Source   Source       `json:"source"`
	Problem  string       `json:"problem,omitempty"` // why the import failed or is reconnecting
	Keys     int64        `json:"keys"`              // keys loaded from snapshots so far
	Applied  int64        `json:"applied"`           // commands applied after the snapshots; without PSYNC, keys
	LagBytes int64        `json:"lag_bytes"`         // replication lag, measured within the last second
	Syncs    int          `json:"syncs"`             // number of full syncs
	Resumes  int          `json:"resumes"`           // number of partial resyncs
	Check    *Check       `json:"check,omitempty"`   // the most recent check
	// CheckSeconds is the duration of the most recent check that has read all keys.
	CheckSeconds float64 `json:"check_seconds,omitempty"`
	// Scanned is the number of keys read with DUMP so far, before they are verified.
	Scanned int64 `json:"scanned,omitempty"`
	// Notifications describes a problem with the source's keyspace notifications, in an import without PSYNC.
	Notifications string `json:"notifications,omitempty"`
	// Verified is the number of keys received and decoded so far, before the cluster's existing data is replaced.
	Verified int64 `json:"verified,omitempty"`
	// Unchanged is true as long as the cluster still holds its pre-import data.
	Unchanged bool `json:"unchanged,omitempty"`
	// UndoPoint is the last restore point before the data was replaced. It is zero if the cluster has none.
	UndoPoint time.Time `json:"undo_point,omitzero"`
	// Skipped describes any source data that is not imported.
	Skipped string `json:"skipped,omitempty"`
	// Warning describes any imported data that may be incomplete, or may not behave as it did at the source.
	Warning string `json:"warning,omitempty"`
	// IndexWarnings describes the search indexes that are not imported, or that behave differently in the cluster.
	IndexWarnings []string `json:"index_warnings,omitempty"`
	// Conflict describes function libraries on which the source's masters disagree. It prevents a check and a switch.
	Conflict string `json:"conflict,omitempty"`
	// PauseMillis is how long neither side accepted writes during the switch.
	PauseMillis float64 `json:"pause_ms,omitempty"`
	// Note is advice for the operator after the import has finished.
	Note string `json:"note,omitempty"`

	unowned unownedData // job.currentStatus describes it in Skipped
}

// FilesSource is the Source.Address of an import from files.
const FilesSource = "files"

// Source describes the source, based on its INFO.
type Source struct {
	Address string   `json:"address"`
	Product string   `json:"product"` // Redis, Valkey or Troupe
	Version string   `json:"version"`
	Masters []string `json:"masters"`
	Keys    int64    `json:"keys"`
	Memory  int64    `json:"memory"` // bytes
	// UnsupportedCommands lists the commands that the source's clients have used and Troupe does not support.
	UnsupportedCommands []string `json:"unsupported_commands"`
	// ReplayWarnings says why the source's commands may have other effects in the cluster. It applies only with PSYNC.
	ReplayWarnings []string `json:"replay_warnings,omitempty"`
	// UnownedSlots is the number of slots of a Redis Cluster that no master serves.
	UnownedSlots int `json:"unowned_slots,omitempty"`
	// WithoutPSYNC is set once the source has refused PSYNC. The import then uses SCAN, DUMP and notifications.
	WithoutPSYNC bool `json:"without_psync,omitempty"`
}

// Check is the result of comparing the source with the cluster.
type Check struct {
	Done        bool     `json:"done"`
	Problem     string   `json:"problem,omitempty"` // why the check could not finish
	Keys        int64    `json:"keys"`              // source keys compared
	ClusterKeys int64    `json:"cluster_keys"`      // the cluster's keys that were then looked up at the source
	Differences int64    `json:"differences"`       // differing keys and indexes; the libraries count as one
	Copied      int64    `json:"copied,omitempty"`  // keys that were out of date and were copied again, without PSYNC
	Slots       int      `json:"slots"`             // slots with differing keys
	Partial     bool     `json:"partial,omitempty"` // the check stopped early, because too many keys differ
	Examples    []string `json:"examples,omitempty"`
	// Tolerated counts the keys whose difference an import cannot avoid. They are not included in Differences, and do
	// not prevent a switch.
	Tolerated         int64    `json:"tolerated,omitempty"`
	ToleratedExamples []string `json:"tolerated_examples,omitempty"`
}

// Stats returns the progress of the import, or nil if there is none.
func (im *Importer) Stats() *stats.Import {
	m, j := im.current(), im.job.Load()
	if m == nil {
		return nil
	}
	state := m.EffectiveState(im.Server.Topology.Load())
	report := &stats.Import{
		Source: m.Address(), Following: state == admission.UpstreamUp, Loading: state == admission.UpstreamLoading,
	}
	if j == nil || j.record.ID != m.ID {
		if m.Orphaned(im.Server.Topology.Load()) {
			report.Problem = "the node that was running the import is unavailable"
		}
		return report
	}
	st := j.currentStatus()
	report.Local, report.Problem, report.WithoutPSYNC = true, cmp.Or(st.Problem, st.Conflict), st.Source.WithoutPSYNC
	if st.Phase == phases.Failed {
		report.Problem = "the import failed; run `troupe import status` for details" // the details may name a key
	}
	if c := st.Check; c != nil {
		report.Checking, report.Equal = !c.Done, c.Done && c.Problem == "" && c.Differences == 0
		if c.Differences > 0 {
			report.Problem = fmt.Sprintf("a check found %d differing keys", c.Differences)
		}
	}
	if st.Phase == phases.Copying && st.Source.Keys > 0 {
		report.FullSync = &stats.Job{Name: "Import from " + report.Source, Reason: "Requested by an operator",
			Unit: "keys",
			Done: st.Keys, Left: max(st.Source.Keys-st.Keys, 0)}
	}
	return report
}
