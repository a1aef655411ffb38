// Package restore implements the commands that read an archive: it lists the events, finds a restore point, turns it
// into an RDB file, and verifies the archive. It needs no running node.
//
// An archive is not trusted. The events that this package returns are safe to print, but its errors can quote the
// archive, so they must pass through Printable.
package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/objectstore"
)

// History is an archive as it was when it was opened. It is safe for concurrent use.
type History struct {
	archive *archive.Archive
	// Latest is the newest intact manifest.
	Latest *archive.Manifest
	// Damaged holds the errors of the manifests after Latest, newest first.
	Damaged []*archive.ObjectError
	// Incomplete is not nil if the archive's ID is missing. Latest may then describe objects that are elsewhere. Open
	// still succeeds, because a restore does not need the ID.
	Incomplete error
}

// maxDamagedManifests is the number of damaged manifests that a search skips before it gives up.
const maxDamagedManifests = 1000

// ErrNoArchive means that a store has neither a manifest nor an archive's ID.
var ErrNoArchive = errors.New("there is no archive at this location")

var errIncomplete = errors.New(`this is not a complete archive, because "troupe-archive" is missing; the archive may ` +
	"have been moved, unmounted or deleted while the cluster was writing to it")

// Open finds the newest intact manifest in a store. It fails if there is none, or if no point is restorable.
func Open(ctx context.Context, store objectstore.Store) (*History, error) {
	h := &History{archive: archive.New(store)}
	for number, err := range h.archive.Numbers(ctx, true) {
		if err != nil {
			return nil, err
		}
		h.Latest, err = h.archive.Manifest(ctx, number)
		damage, damaged := errors.AsType[*archive.ObjectError](err)
		if err != nil && !damaged {
			return nil, err
		}
		if !damaged || len(h.Damaged) == maxDamagedManifests {
			break
		}
		h.Damaged = append(h.Damaged, damage)
	}
	if _, err := h.archive.ID(ctx); errors.Is(err, fs.ErrNotExist) {
		h.Incomplete = errIncomplete
	}
	if h.Latest != nil && h.Oldest().Number > 0 {
		return h, nil
	}
	if len(h.Damaged) > 0 {
		return nil, fmt.Errorf("no intact restore point was found: %w", h.Damaged[0])
	}
	if h.Latest == nil && h.Incomplete != nil {
		return nil, ErrNoArchive
	}
	return nil, fmt.Errorf("the archive has %w yet, because its first base backups have not finished",
		archive.ErrNoPoint)
}

// Oldest returns the oldest restore point.
func (h *History) Oldest() archive.Stamp { return h.Latest.Retention.Oldest }

// Newest returns the newest restore point, disregarding h.Damaged.
func (h *History) Newest() archive.Stamp { return h.Latest.LastPoint }

// Find returns the newest restore point at or before a time, or the newest of all if the time is zero. It returns a
// *DamageError instead of an earlier point if a damaged manifest may be the right one.
func (h *History) Find(ctx context.Context, at time.Time) (*archive.Manifest, error) {
	if len(h.Damaged) > 0 && (at.IsZero() || at.After(h.Latest.Time)) {
		return nil, &DamageError{ObjectError: h.Damaged[0], Earlier: h.Newest()}
	}
	if at.IsZero() {
		at = h.Newest().Time
	}
	m, err := h.archive.PointAt(ctx, h.Latest, at)
	if errors.Is(err, archive.ErrNoPoint) {
		return nil, fmt.Errorf("the archive has %w at or before %s; its oldest is %s",
			err, FormatTime(at), FormatTime(h.Oldest().Time))
	}
	if damage, damaged := errors.AsType[*archive.ObjectError](err); damaged {
		return nil, h.explain(ctx, damage, archive.NumberOf(damage.Name))
	}
	return m, err
}

// Events is the result of History.Events.
type Events struct {
	// List is in the order of the manifests. Its texts are printable.
	List []archive.Event
	// More is true if earlier events have been left out because of a limit.
	More bool
	// Damaged is the first error, if any, of a manifest whose events may be missing from the list.
	Damaged *archive.ObjectError
}

// Events returns up to limit of the newest events that follow both the oldest point and the given time.
func (h *History) Events(ctx context.Context, since time.Time, limit int) (Events, error) {
	var events Events
	for number, skipped := h.Latest.Number, 0; number > h.Oldest().Number && !events.More; {
		m, err := h.archive.Manifest(ctx, number)
		if damage, damaged := errors.AsType[*archive.ObjectError](err); damaged {
			number, skipped = number-1, skipped+1 // Every manifest names the last earlier one that has events.
			events.Damaged, events.More = cmp.Or(events.Damaged, damage), skipped == maxDamagedManifests
			continue
		}
		if err != nil {
			return Events{}, err
		}
		if m.Time.Before(since) {
			break
		}
		for _, e := range slices.Backward(m.Events) {
			if len(events.List) == limit {
				events.More = true
				break
			}
			if e.RestoreTo.IsZero() && e.Kind != archive.FlushEvent && !m.IsPoint() { // A gap begins here.
				e.RestoreTo = m.LastPoint.Time
			}
			if e.RestoreTo.Before(h.Oldest().Time) {
				e.RestoreTo = time.Time{}
			}
			e.Undo = h.usableUndo(m, &e)
			e.Kind, e.Text = archive.EventKind(Printable(string(e.Kind))), Printable(e.Text)
			events.List = append(events.List, e)
		}
		number = m.PreviousEvents
	}
	slices.Reverse(events.List)
	return events, nil
}
