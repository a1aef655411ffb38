package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// Losses describes what a salvage has left out of its selection.
type Losses struct {
	// Slots holds the slots whose keys are missing. Causes divides them by object, up to maxListedDamage objects.
	Slots  dump.SlotSet
	Causes []Loss
	// State is not nil if the functions, users, settings and key patterns are needed, but missing.
	State *archive.ObjectError
	// Undecided holds the restored slots that may lack their part of a committed transaction.
	Undecided dump.SlotSet
}

// Loss holds the slots that one damaged object has cost.
type Loss struct {
	Slots *dump.SlotSet
	Cause *DamageError
}

// Any reports whether anything may be missing.
func (l *Losses) Any() bool { return l.State != nil || l.Slots.Len()+l.Undecided.Len() > 0 }

// remaining returns the selected slots that are not lost. In both, nil stands for all slots.
func (l *Losses) remaining(selected *dump.SlotSet) *dump.SlotSet {
	if l.Slots.Len() == 0 {
		return selected
	}
	rest := &dump.SlotSet{}
	for i := range slot.Count {
		if !l.Slots.Has(i) && (selected == nil || selected.Has(i)) {
			rest.Add(i, 1)
		}
	}
	return rest
}

func (l *Losses) add(slots *dump.SlotSet, damage *archive.ObjectError) {
	l.Slots.AddAll(slots)
	if i := slices.IndexFunc(l.Causes, func(c Loss) bool { return c.Cause.Name == damage.Name }); i >= 0 {
		l.Causes[i].Slots.AddAll(slots)
	} else if len(l.Causes) < maxListedDamage {
		l.Causes = append(l.Causes, Loss{slots, &DamageError{ObjectError: damage}})
	}
}

// ErrUndecided means that the selected slots are intact, but depend on damaged ones.
var ErrUndecided = errors.New("a transaction was in progress on the selected slots, and damaged slots may hold its " +
	"outcome")

// assess finds the damage that affects a selection. Without opts.Salvage, any such damage is an error.
func (h *History) assess(ctx context.Context, point *archive.Point, opts *Options) (l Losses, _ error) {
	if point.Damage == nil {
		return l, nil
	}
	if opts.NeedsState || opts.Selection.HasLibraries() {
		l.State = point.Damage.State
	}
	for i := range point.Manifest.Ranges {
		slots := opts.Selection.slotsOf(&point.Manifest.Ranges[i])
		if slots.Len() == 0 {
			continue
		}
		switch damage, err := damageOf(ctx, point, i, opts); {
		case err != nil:
			return l, err
		case damage != nil:
			l.add(slots, damage)
		case point.Undecided(i):
			l.Undecided.AddAll(slots)
		}
	}
	switch {
	case opts.Salvage:
	case l.State != nil:
		return l, l.State
	case len(l.Causes) > 0:
		return l, l.Causes[0].Cause.ObjectError
	case l.Undecided.Len() > 0:
		return l, fmt.Errorf("%w (%s); choose another point with --at", ErrUndecided,
			cmp.Or(point.Damage.Ranges...).Error())
	}
	for _, loss := range l.Causes {
		if err := h.findNearest(ctx, loss.Cause, point.Manifest.Number); err != nil {
			return l, err
		}
	}
	return l, nil
}

// damageOf returns the damage of a range, if it has any. A salvage rebuilds the range as a trial, because operations
// can be invalid despite their checksums, and a file lists its slots before its keys.
func damageOf(ctx context.Context, point *archive.Point, index int, opts *Options) (*archive.ObjectError, error) {
	damage := point.Damage.Ranges[index]
	if damage != nil || !opts.Salvage {
		return damage, nil
	}
	opts.progress("Checking keys", int64(index), int64(len(point.Manifest.Ranges)))
	ks, err := point.Rebuild(ctx, index, shard.Makers())
	if err == nil {
		ks.Close()
	} else if errors.As(err, &damage) {
		err = nil
	}
	return damage, err
}
