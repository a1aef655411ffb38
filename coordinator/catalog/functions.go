package catalog

import (
	"bytes"
	"errors"
	"slices"

	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// keptSwaps is how many swaps of libraries are remembered, so that an entry that is proposed again is accepted again.
const maxRememberedSwaps = 64

// Functions is a version of the libraries of functions. Nobody may change it. nil is version 0, which has none.
type Functions = troupev1.CatalogFunctions

// Functions returns the libraries of functions.
func (l *sharedConfig) Functions() *Functions { return l.functions }

// NewFunctionSwap replaces the libraries by these, which are in the order of their names. One without code stays as it is.
// It is refused with StaleEpoch if the present ones are of another version. id is a random number.
func NewFunctionSwap(version, id uint64, libraries []*troupev1.CatalogLibrary) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_FunctionSwap{FunctionSwap: &troupev1.CatalogFunctionSwap{
		Version: version, Id: id, Libraries: libraries,
	}}}
}

func (s *State) applyFunctionSwap(e *troupev1.CatalogFunctionSwap) Result {
	was, swaps := s.functions.GetLibraries(), s.functions.GetSwaps()
	switch {
	case slices.Contains(swaps, e.GetId()):
		return unchanged()
	case e.GetVersion() != s.functions.GetVersion():
		return refuse(StaleEpoch)
	}
	next := &Functions{Version: e.GetVersion() + 1, Libraries: e.GetLibraries()}
	next.Swaps = append(slices.Clone(swaps[max(0, len(swaps)+1-maxRememberedSwaps):]), e.GetId())
	for i, l := range next.Libraries {
		if at, ok := slices.BinarySearchFunc(was, l, compareLibraries); ok && len(l.GetCode()) == 0 {
			next.Libraries[i] = was[at]
		}
	}
	switch {
	case checkFunctions(next) != nil:
		return refuse(Malformed)
	case !LibrariesFit(next.Libraries):
		return refuse(TooLarge)
	}
	s.functions = next
	return changed()
}

// LibrariesFit tells whether the libraries are within MaxLibraryBytes.
func LibrariesFit(all []*troupev1.CatalogLibrary) bool {
	return (&Functions{Libraries: all}).Size() <= MaxLibraryBytes
}

func compareLibraries(a, b *troupev1.CatalogLibrary) int {
	return bytes.Compare(a.GetName(), b.GetName())
}

func checkFunctions(f *Functions) error {
	all := f.GetLibraries()
	for i, l := range all {
		if len(l.GetCode()) == 0 || i > 0 && compareLibraries(all[i-1], l) >= 0 {
			return errors.New("a library of functions is empty, or out of order")
		}
	}
	return nil
}
