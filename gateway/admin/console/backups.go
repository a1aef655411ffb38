package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/troupedb/troupe/gateway/backup/restore"
	"github.com/troupedb/troupe/gateway/node/audit"
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/shard/storage/archive"
)

const (
	// maxAuditEntries limits the entries of all nodes together, and maxArchiveEvents the events of an archive.
	maxAuditEntries  = 500
	maxArchiveEvents = 50
	// archiveTimeout is how long the store has to supply an archiveView.
	archiveTimeout = writeTimeout - time.Second
)

// auditEntry is an entry of a node's audit log.
type auditEntry struct {
	Node string `json:"node"`
	audit.Entry
}

// handleAudit sends the latest entries of the audit logs of all nodes, newest first.
func (c *Console) handleAudit(w http.ResponseWriter, r *http.Request) {
	list := []auditEntry{}
	for _, n := range c.watcher.gather(r.Context(), 1, c.now().Unix(), "AUDIT") {
		for _, e := range slices.Backward(n.Audit) {
			list = append(list, auditEntry{c.nameOf(&n), e})
		}
	}
	slices.SortStableFunc(list, func(a, b auditEntry) int { return cmp.Compare(b.Time, a.Time) })
	writeJSON(w, list[:min(len(list), maxAuditEntries)])
}

// archiveView describes what the backup archive can restore.
type archiveView struct {
	Oldest time.Time   `json:"oldest"`
	Newest time.Time   `json:"newest"`
	Events []eventView `json:"events"`           // oldest first
	Damage string      `json:"damage,omitempty"` // why some points or events cannot be read
}

// eventView is an event of the archive, with the command that an operator may need for it.
type eventView struct {
	Time    time.Time `json:"time"`
	Text    string    `json:"text"`
	Caption string    `json:"caption,omitempty"`
	Command string    `json:"command,omitempty"`
}

func (c *Console) viewOfEvent(e *archive.Event) eventView {
	v, url := eventView{Time: e.Time, Text: e.Text}, c.cfg.Settings.Value("backup-url")
	switch target := c.cfg.Target(); {
	case e.Undo != nil:
		// With --cluster-enabled, only the flushed node accepts these keys. A standby accepts none.
		if e.Undo.Slots != "" || c.cfg.Admission.Limits().Upstream.IsStandby() {
			target = target.At(e.Undo.Node)
		}
		v.Caption, v.Command = restore.UndoCaption(e.Undo), target.Undo("troupe", url, e)
	case !e.RestoreTo.IsZero():
		v.Caption, v.Command = restore.SaveCaption, suggest.SavePoint(url, e.RestoreTo)
	}
	return v
}

// handleArchive sends an archiveView. It reads the archive itself, so that it shows what a restore would find.
func (c *Console) handleArchive(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), archiveTimeout)
	defer cancel()
	select {
	case c.archiveReader <- struct{}{}:
		defer func() { <-c.archiveReader }()
	case <-ctx.Done():
		http.Error(w, "the store is not responding", http.StatusServiceUnavailable)
		return
	}
	v, err := c.readArchive(ctx)
	if err != nil {
		http.Error(w, restore.Printable(err.Error()), http.StatusServiceUnavailable)
		return
	}
	writeJSON(w, v)
}

func (c *Console) readArchive(ctx context.Context) (*archiveView, error) {
	store, err := c.cfg.OpenStore(c.cfg.Settings.Value("backup-url"))
	if err != nil {
		return nil, err
	}
	h, err := restore.Open(ctx, store)
	if err != nil {
		return nil, err
	}
	events, err := h.Events(ctx, time.Time{}, maxArchiveEvents)
	v := &archiveView{Oldest: h.Oldest().Time, Newest: h.Newest().Time}
	for i := range events.List {
		v.Events = append(v.Events, c.viewOfEvent(&events.List[i]))
	}
	checked, checkErr := "newest", h.CheckBases(ctx, h.Newest())
	if checkErr == nil {
		checked, checkErr = "oldest", h.CheckBases(ctx, h.Oldest())
	}
	if h.Incomplete != nil {
		v.Damage, checkErr = h.Incomplete.Error(), nil
	} else if damage, damaged := errors.AsType[*restore.DamageError](checkErr); damaged {
		v.Damage, checkErr = "The "+checked+" point cannot be restored, because "+damage.Error(), nil
	} else if len(h.Damaged) > 0 {
		v.Damage = restore.Printable(h.Damaged[0].Error())
	} else if events.Damaged != nil {
		v.Damage = restore.Printable(events.Damaged.Error())
	}
	return v, cmp.Or(err, checkErr)
}
