package upstream

import (
	"fmt"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/stats"
)

// Phase is how far an import is.
type Phase string

const (
	None       Phase = "none"       // the cluster follows nothing
	Connecting Phase = "connecting" // or the source makes its snapshot, or a link is broken
	Copying    Phase = "copying"
	Following  Phase = "following"
	Failed     Phase = "failed" // it does not try again
	Done       Phase = "done"
)

// Status is the reply of TROUPE IMPORT. Its JSON is for programs, so names stay.
type Status struct {
	Phase    Phase  `json:"phase"`
	Source   Source `json:"source"`
	Problem  string `json:"problem,omitempty"` // why it has failed, or connects again
	Keys     int64  `json:"keys"`              // that snapshots have brought so far
	Applied  int64  `json:"applied"`           // commands since
	LagBytes int64  `json:"behind"`            // bytes of the source's stream that were still to come, at most a second ago
	Syncs    int    `json:"syncs"`             // how often all keys were copied
	Resumes  int    `json:"resumes"`           // how often a broken link has gone on where it was
	Check    *Check `json:"check,omitempty"`   // the last one
	// Verified is how many keys have been received and decoded, while the cluster still has its previous data.
	Verified int64 `json:"verified,omitempty"`
	// Unchanged is set while the cluster has the data that it had before the import.
	Unchanged bool `json:"unchanged,omitempty"`
	// Skipped names data of the source that is not imported.
	Skipped string `json:"skipped,omitempty"`
	// Warning names imported function libraries that may not work here.
	Warning string `json:"warning,omitempty"`
	// PauseMillis is for how long neither side took writes at the switch.
	PauseMillis float64 `json:"pause_ms,omitempty"`
	// Note is what a person should know about an import that is done.
	Note string `json:"note,omitempty"`
}

// Source is what a source says of itself.
type Source struct {
	Address             string   `json:"address"`
	Product             string   `json:"product"` // Redis, Valkey or Troupe
	Version             string   `json:"version"`
	Masters             []string `json:"masters"`
	Keys                int64    `json:"keys"`
	Memory              int64    `json:"memory"`  // bytes
	UnsupportedCommands []string `json:"lacking"` // commands that its clients have used, and that Troupe does not have
}

// Check is a comparison of the source and the cluster.
type Check struct {
	Done        bool     `json:"done"`
	Problem     string   `json:"problem,omitempty"` // why there is no result
	Keys        int64    `json:"keys"`              // of the source that were compared
	Differences int64    `json:"differ"`            // keys; libraries of functions count as one
	Slots       int      `json:"slots"`             // that have such keys
	Partial     bool     `json:"partial,omitempty"` // it stopped early, because so many keys differ
	Examples    []string `json:"examples,omitempty"`
}

// Figures implements session.Importer.
func (im *Importer) Stats() *stats.Import {
	m, j := im.master(), im.job.Load()
	if m == nil {
		return nil
	}
	f := &stats.Import{Source: m.Address(), Following: m.EffectiveState(im.Server) == session.UpstreamUp}
	if j == nil || j.master.ID != m.ID {
		if m.Orphaned(im.Server) {
			f.Problem = "the node that ran the import is away"
		}
		return f
	}
	st := j.currentStatus()
	if f.Local, f.Problem = true, st.Problem; st.Phase == Failed {
		f.Problem = "the import has failed, and `troupe import status` says why" // which may name a key
	}
	if c := st.Check; c != nil {
		if f.Checking, f.Equal = !c.Done, c.Done && c.Problem == "" && c.Differences == 0; c.Differences > 0 {
			f.Problem = fmt.Sprintf("a check has found %d keys that differ", c.Differences)
		}
	}
	if st.Phase == Copying && st.Source.Keys > 0 {
		f.FullSync = &stats.Job{Name: "Import from " + f.Source, Reason: "Somebody has asked for it", Unit: "keys", Done: st.Keys, Left: max(st.Source.Keys-st.Keys, 0)}
	}
	return f
}
