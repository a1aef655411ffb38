// Package functions distributes function libraries (FUNCTION LOAD) to all nodes of a cluster by storing them in the
// catalog.
package functions

import (
	"context"
	"errors"
	"log/slog"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/script"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// Catalog is the part of cluster.Cluster that a Store uses.
type Catalog interface {
	Propose(context.Context, *catalog.Entry) (catalog.Result, error)
	Functions() *catalog.Functions
}

// Store keeps a node's function libraries in sync with the catalog.
type Store struct {
	catalog Catalog
	scripts *script.Engine
	log     *slog.Logger
}

// NewStore returns a Store that reads the libraries from c and installs them in the script engine.
func NewStore(c Catalog, scripts *script.Engine, log *slog.Logger) *Store {
	return &Store{catalog: c, scripts: scripts, log: log}
}

// Fit reports whether the libraries are small enough for the catalog.
func Fit(f *script.Functions) bool {
	return catalog.LibrariesFit(encodeLibraries(&script.Functions{}, f))
}

// Refresh installs the libraries from this node's copy of the catalog.
func (s *Store) Refresh() { s.Install(s.catalog.Functions()) }

// SwapFunctions replaces the cluster's libraries with next. It returns false if the current libraries are no longer
// prev.
func (s *Store) SwapFunctions(ctx context.Context, prev, next *script.Functions) (swapped bool, err error) {
	swap := catalog.NewFunctionSwap(prev.Version, encodeLibraries(prev, next))
	switch _, err := s.catalog.Propose(ctx, swap); {
	case errors.Is(err, catalog.StaleEpoch):
		return false, nil
	case err != nil:
		return false, err
	}
	s.scripts.SetFunctions(prev.Version+1, next) // the local copy of the catalog may lag behind
	return true, nil
}

// encodeLibraries encodes the libraries of next. Libraries that are unchanged since prev are encoded by name only.
func encodeLibraries(prev, next *script.Functions) (encoded []*troupev1.CatalogLibrary) {
	for _, l := range next.Libraries {
		e := &troupev1.CatalogLibrary{Name: []byte(l.Name)}
		if encoded = append(encoded, e); prev.Matching(l.Name, l.Code) != nil {
			continue
		}
		e.Code = []byte(l.Code)
		for _, f := range l.Functions {
			function := &troupev1.CatalogFunction{Name: []byte(f.Name), Flags: uint32(f.Flags)}
			if f.Description != nil {
				function.HasDescription, function.Description = true, []byte(*f.Description)
			}
			e.Functions = append(e.Functions, function)
		}
	}
	return encoded
}

// Install installs the catalog's function libraries on this node. It must be fast, because a lease that was granted at
// the same catalog epoch takes effect only after Install returns. It therefore does not compile the libraries.
func (s *Store) Install(e *catalog.Functions) {
	prev := s.scripts.Functions()
	if e.GetVersion() <= prev.Version {
		return
	}
	libraries := make([]*script.Library, len(e.GetLibraries()))
	for i, l := range e.GetLibraries() {
		name, code := string(l.GetName()), string(l.GetCode())
		if libraries[i] = prev.Matching(name, code); libraries[i] == nil {
			libraries[i] = script.NewLibrary(name, code, decodeFunctions(l.GetFunctions()))
		}
	}
	next, err := script.NewFunctions(libraries)
	if err != nil {
		s.log.Error("cannot install the cluster's function libraries", "error", err)
		return
	}
	s.scripts.SetFunctions(e.GetVersion(), next)
}

func decodeFunctions(encoded []*troupev1.CatalogFunction) []script.Function {
	functions := make([]script.Function, len(encoded))
	for i, f := range encoded {
		functions[i] = script.Function{Name: string(f.GetName()), Flags: script.Flags(f.GetFlags())}
		if f.GetHasDescription() {
			functions[i].Description = new(string(f.GetDescription()))
		}
	}
	return functions
}
