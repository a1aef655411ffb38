package archive

import (
	"errors"
	"slices"
)

// PointDamage says which parts of a Point cannot be read.
type PointDamage struct {
	State *ObjectError
	// Ranges has an element for each range, which is nil if the range is intact. A range is intact despite a damaged
	// manifest if its positions show that it had no changes there.
	Ranges []*ObjectError

	objects map[string]*ObjectError // the manifests and the parts of blobs that could not be copied, by name
}

// maxSkippedObjects limits PointDamage.objects. It exceeds the manifests of a day, which is what a point can need.
const maxSkippedObjects = 1 << 17

// tolerable returns err if it is damage that the download tolerates, and nil otherwise.
func (d *download) tolerable(err error) *ObjectError {
	if damage, damaged := errors.AsType[*ObjectError](err); damaged && d.Damage != nil {
		return damage
	}
	return nil
}

// skipObject records the error of an object that cannot be copied, or returns it if it ends the download.
func (d *download) skipObject(err error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	damage := d.tolerable(err)
	if damage == nil || len(d.Damage.objects) == maxSkippedObjects {
		return err
	}
	d.Damage.objects[damage.Name] = damage
	return nil
}

// causeOf returns the first skipped manifest of a range whose history is broken, and otherwise the range's own error.
func (p *PointDamage) causeOf(damage *ObjectError, r *Range) *ObjectError {
	if errors.Is(damage, errBrokenHistory) && r.FirstChanges.Number != 0 {
		for number, end := r.FirstChanges.Number, NumberOf(damage.Name); number < end; number++ {
			if skipped := p.objects[ManifestName(number)]; skipped != nil {
				return skipped
			}
		}
	}
	return damage
}

// Undecided reports whether an intact range has a prepared transaction whose decision may be in a damaged range.
// Rebuild treats such a transaction as aborted.
func (p *Point) Undecided(index int) bool {
	return slices.Contains(p.readers, nil) && p.readers[index].tables.HasUndecided(decidedIn(p.readers))
}
