package restore

import (
	"context"
	"errors"
	"fmt"

	"github.com/troupedb/troupe/shard/storage/archive"
)

// DamageError names a missing or corrupt object, and the nearest restore points that do not need it. Those points may
// need other damaged objects.
type DamageError struct {
	*archive.ObjectError
	// AlsoMissing is the number of manifests that directly follow a missing manifest, and are missing too.
	AlsoMissing uint64
	// Earlier and Later are zero if there is no such point.
	Earlier, Later archive.Stamp
}

func (e *DamageError) Error() string {
	text := Printable(e.ObjectError.Error())
	if e.AlsoMissing > 0 {
		text += fmt.Sprintf(", as are the manifests up to %s",
			archive.ManifestName(archive.NumberOf(e.Name)+e.AlsoMissing))
	}
	switch earlier, later := FormatTime(e.Earlier.Time), FormatTime(e.Later.Time); {
	case e.Earlier.Number > 0 && e.Later.Number > 0:
		return fmt.Sprintf("%s; the nearest points that do not need it are %s and %s", text, earlier, later)
	case e.Earlier.Number > 0:
		return fmt.Sprintf("%s; the nearest point that does not need it is %s", text, earlier)
	case e.Later.Number > 0:
		return fmt.Sprintf("%s; the nearest point that does not need it is %s", text, later)
	}
	return text + "; no restore point was found that does not need it"
}

func (e *DamageError) Unwrap() error { return e.ObjectError }

// explain returns a *DamageError for an object that the manifest with the given number needs, unless the store fails.
func (h *History) explain(ctx context.Context, damage *archive.ObjectError, number uint64) error {
	e := &DamageError{ObjectError: damage}
	if err := h.findNearest(ctx, e, number); err != nil {
		return fmt.Errorf("%w; the search for a point that does not need it failed: %w", damage, err)
	}
	return e
}

// findNearest sets e.Earlier and e.Later. The points that need an object are consecutive, so a binary search finds
// each end.
func (h *History) findNearest(ctx context.Context, e *DamageError, number uint64) (err error) {
	oldest := h.Oldest().Number
	if number > oldest {
		e.Earlier, err = h.bisect(ctx, oldest-1, number, func(p *archive.Manifest) bool { return !p.Needs(e.Name) })
	}
	if last := number + e.AlsoMissing; err == nil && last < h.Newest().Number {
		e.Later, err = h.bisect(ctx, h.Newest().Number+1, max(last, oldest-1), func(p *archive.Manifest) bool {
			return p.Number > last && !p.Needs(e.Name) &&
				(e.AlsoMissing == 0 || !p.Needs(archive.ManifestName(last)))
		})
	}
	return err
}

// bisect returns the usable point that is nearest to the number bad, among those strictly between good and bad. It
// returns the zero value if it finds none.
func (h *History) bisect(
	ctx context.Context, good, bad uint64, usable func(*archive.Manifest) bool,
) (nearest archive.Stamp, _ error) {
	for max(good, bad)-min(good, bad) > 1 {
		middle := (good + bad) / 2
		p, err := h.pointUpTo(ctx, middle)
		if _, damaged := errors.AsType[*archive.ObjectError](err); err != nil && !damaged {
			return nearest, err
		}
		if err == nil && p.IsPoint() && p.Number >= h.Oldest().Number && usable(p) {
			good, nearest = middle, p.Stamp
		} else {
			bad = middle
		}
	}
	return nearest, nil
}

// pointUpTo returns the manifest with the given number if it is a restore point, and otherwise the last point before.
func (h *History) pointUpTo(ctx context.Context, number uint64) (*archive.Manifest, error) {
	m, err := h.archive.Manifest(ctx, number)
	if err != nil || m.IsPoint() {
		return m, err
	}
	return h.archive.Manifest(ctx, m.LastPoint.Number)
}

// CheckPoint returns a *DamageError if an object of a point is missing; see archive.CheckPresence.
func (h *History) CheckPoint(ctx context.Context, point archive.Stamp, opts Options) error {
	return h.checkWith(ctx, point, func(ctx context.Context, m *archive.Manifest) error {
		return h.archive.CheckPresence(ctx, m, func(done, total int64) {
			opts.progress("Checking the point at "+FormatTime(point.Time), done, total)
		})
	})
}

// CheckBases is like CheckPoint, but is cheap enough to poll; see archive.CheckBases.
func (h *History) CheckBases(ctx context.Context, point archive.Stamp) error {
	return h.checkWith(ctx, point, h.archive.CheckBases)
}

func (h *History) checkWith(
	ctx context.Context, point archive.Stamp, check func(context.Context, *archive.Manifest) error,
) error {
	m, err := h.pointUpTo(ctx, point.Number)
	if err == nil {
		err = check(ctx, m)
	}
	if damage, damaged := errors.AsType[*archive.ObjectError](err); damaged {
		return h.explain(ctx, damage, point.Number)
	}
	return err
}
