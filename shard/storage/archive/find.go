package archive

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/shard/slot"
)

// LatestNumber returns the number of the newest manifest, or 0 if there is none.
func (a *Archive) LatestNumber(ctx context.Context) (uint64, error) {
	for number, err := range a.Numbers(ctx, true) {
		return number, err
	}
	return 0, nil
}

// directoryOf returns the name of the directory with the given index, as numbered uses it.
func directoryOf(dir string, index uint64) string {
	name := numbered(dir, index*manifestsPerDirectory)
	return name[:strings.LastIndex(name, "/")+1]
}

// listNumbers returns the names in dir that consist of a number and the given suffix, as numbers in ascending order.
func (a *Archive) listNumbers(ctx context.Context, dir, suffix string) (numbers []uint64, _ error) {
	names, err := a.list(ctx, dir)
	for _, name := range names {
		digits, hasSuffix := strings.CutSuffix(name, suffix)
		if n, err := strconv.ParseUint(digits, 10, 56); hasSuffix && err == nil {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, err
}

// Latest returns the newest manifest, or nil if there is none.
func (a *Archive) Latest(ctx context.Context) (*Manifest, error) {
	number, err := a.LatestNumber(ctx)
	if number == 0 {
		return nil, err
	}
	return a.Manifest(ctx, number)
}

// Head returns the newest manifest, or nil if there is none. If that manifest is damaged, Head returns a substitute
// with the same number and a gap in all slots, so that a writer can still create the next manifest.
func (a *Archive) Head(ctx context.Context) (*Manifest, error) {
	m, err := a.Latest(ctx)
	damage, damaged := errors.AsType[*ObjectError](err)
	if !damaged {
		return m, err
	}
	newest := NumberOf(damage.Name)
	for number := newest - 1; number > 0 && newest-number <= maxDamagedProbes; number-- {
		switch intact, err := a.Manifest(ctx, number); {
		case err == nil:
			m = intact.Successor(intact.Time)
			m.Number, m.LastLoss, m.Repair = newest, intact.LastLoss, Repair{Cause: damage.Error()}
			m.Ranges = []Range{{Slots: slot.Count, Since: newest}}
			return m, nil
		case !errors.As(err, new(*ObjectError)):
			return nil, err
		}
	}
	return nil, damage
}

// ErrNoPoint means that the archive retains no restore point at or before the requested time.
var ErrNoPoint = errors.New("no restore point")

// PointAt returns the newest retained restore point at or before a time. latest must be the newest manifest. A damaged
// manifest causes an error only if it may be the result.
func (a *Archive) PointAt(ctx context.Context, latest *Manifest, at time.Time) (*Manifest, error) {
	oldest := latest.Retention.Oldest
	if oldest.Number == 0 || at.Before(oldest.Time) {
		return nil, ErrNoPoint
	}
	found, point := latest, latest.LastPoint.Number
	if at.Before(latest.LastPoint.Time) {
		var err error
		if found, err = a.search(ctx, oldest.Number, point, at); err != nil {
			return nil, err
		}
		point = oldest.Number
		if found != nil {
			point = max(point, found.LastPoint.Number)
		}
	}
	if found != nil && found.Number == point {
		return found, nil
	}
	m, err := a.Manifest(ctx, point)
	if err == nil && !m.IsPoint() {
		return nil, &ObjectError{ManifestName(point), errors.New("it is not the restore point that it should be")}
	}
	return m, err
}

// search returns the newest manifest at or before a time among those with numbers strictly between low and high, or nil
// if there is none.
func (a *Archive) search(ctx context.Context, low, high uint64, at time.Time) (found *Manifest, _ error) {
	for high-low > 1 {
		m, err := a.readableBetween(ctx, low, high)
		if err != nil {
			return nil, err
		}
		if m.Time.After(at) {
			high = m.Number
			continue
		}
		low, found = m.Number, m
		if m.Time.Equal(at) {
			break
		}
	}
	return found, nil
}

// maxDamagedProbes is the number of damaged manifests after which readableBetween gives up.
const maxDamagedProbes = 64

// readableBetween returns an intact manifest whose number is strictly between low and high, and near their middle.
func (a *Archive) readableBetween(ctx context.Context, low, high uint64) (m *Manifest, err error) {
	number := low + (high-low)/2
	for i := range min(high-low-1, maxDamagedProbes) {
		if i%2 == 1 { // The numbers alternate around the middle, so they stay within the bounds.
			number += i
		} else {
			number -= i
		}
		m, err = a.Manifest(ctx, number)
		if _, damaged := errors.AsType[*ObjectError](err); !damaged {
			break
		}
	}
	return m, err
}
