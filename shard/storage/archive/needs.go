package archive

import (
	"context"
	"iter"
	"slices"
)

// Numbers yields the numbers of the manifests that exist, in ascending order or, if backward is set, in descending
// order. It ends after it has yielded an error.
func (a *Archive) Numbers(ctx context.Context, backward bool) iter.Seq2[uint64, error] {
	ordered := slices.All[[]uint64]
	if backward {
		ordered = slices.Backward[[]uint64]
	}
	return func(yield func(uint64, error) bool) {
		dirs, err := a.listNumbers(ctx, manifestDir+"/", "/")
		if err != nil {
			yield(0, err)
			return
		}
		for _, dir := range ordered(dirs) {
			numbers, err := a.listNumbers(ctx, directoryOf(manifestDir, dir), "")
			if err != nil {
				yield(0, err)
				return
			}
			for _, number := range ordered(numbers) {
				if number > 0 && number/manifestsPerDirectory == dir && !yield(number, nil) {
					return
				}
			}
		}
	}
}

// NumberOf returns the manifest number in an object's name, or 0 if there is none.
func NumberOf(name string) uint64 {
	b, _ := parseName(name)
	return b.Manifest
}

// Needs reports whether restoring m may read the object with the given name.
func (m *Manifest) Needs(name string) bool {
	b, _ := parseName(name)
	if b.Kind == BaseBlob || b.Kind == StateBlob {
		return m.State.Blob.is(b) || slices.ContainsFunc(m.Ranges, func(r Range) bool { return r.Base.Blob.is(b) })
	}
	return m.FirstNeeded() <= b.Manifest && b.Manifest <= m.Number
}
