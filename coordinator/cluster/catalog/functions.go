package catalog

import (
	"bytes"
	"errors"
	"slices"

	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// Functions is an immutable version of the function libraries. nil is version 0, which has no libraries.
type Functions = troupev1.CatalogFunctions

// Functions returns the current function libraries.
func (cfg *sharedConfig) Functions() *Functions { return cfg.functions }

// NewFunctionSwap returns an entry that replaces all function libraries with the given ones, which must be sorted by
// name. A library without code keeps its current definition. The entry is refused with StaleEpoch unless version is
// current.
func NewFunctionSwap(version uint64, libraries []*troupev1.CatalogLibrary) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_FunctionSwap{FunctionSwap: &troupev1.CatalogFunctionSwap{
		Version: version, Libraries: libraries,
	}}}
}

func (s *State) applyFunctionSwap(e *troupev1.CatalogFunctionSwap) Result {
	current := s.functions.GetLibraries()
	if e.GetVersion() != s.functions.GetVersion() {
		return refuse(StaleEpoch)
	}
	next := &Functions{Version: e.GetVersion() + 1, Libraries: e.GetLibraries()}
	for i, l := range next.Libraries {
		if pos, ok := slices.BinarySearchFunc(current, l, compareLibraries); ok && len(l.GetCode()) == 0 {
			next.Libraries[i] = current[pos]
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

// LibrariesFit reports whether the libraries fit within MaxLibraryBytes.
func LibrariesFit(libraries []*troupev1.CatalogLibrary) bool {
	return (&Functions{Libraries: libraries}).Size() <= MaxLibraryBytes
}

func compareLibraries(a, b *troupev1.CatalogLibrary) int {
	return bytes.Compare(a.GetName(), b.GetName())
}

func checkFunctions(f *Functions) error {
	libraries := f.GetLibraries()
	for i, l := range libraries {
		if len(l.GetCode()) == 0 || i > 0 && compareLibraries(libraries[i-1], l) >= 0 {
			return errors.New("function library is empty or out of order")
		}
	}
	return nil
}
