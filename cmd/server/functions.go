package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/script"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// SwapFunctions implements session.Functions.
func (m *member) SwapFunctions(ctx context.Context, prev, next *script.Functions) (swapped bool, err error) {
	switch _, err := m.Propose(ctx, catalog.NewFunctionSwap(prev.Version, rand.Uint64(), encodeLibraries(prev, next))); {
	case errors.Is(err, catalog.StaleEpoch):
		return false, nil
	case err != nil:
		return false, err
	}
	m.g.Node.Env.Scripts.SetFunctions(prev.Version+1, next) // the local copy of the catalog may lag behind
	return true, nil
}

// encodeLibraries encodes the libraries of next. Libraries that are unchanged since prev are encoded by name only.
func encodeLibraries(prev, next *script.Functions) (all []*troupev1.CatalogLibrary) {
	for _, l := range next.Libraries {
		e := &troupev1.CatalogLibrary{Name: []byte(l.Name)}
		if all = append(all, e); prev.Matching(l.Name, l.Code) != nil {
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
	return all
}

// applyFunctions installs the catalog's function libraries on this node. It does not compile them, because the node's
// lease is not valid until it returns.
func (m *member) applyFunctions(e *catalog.Functions) {
	scripts := m.g.Node.Env.Scripts
	prev := scripts.Functions()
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
		m.g.log.Error("cannot install the cluster's function libraries", "error", err)
		return
	}
	scripts.SetFunctions(e.GetVersion(), next)
}

func decodeFunctions(all []*troupev1.CatalogFunction) []script.Function {
	functions := make([]script.Function, len(all))
	for i, f := range all {
		functions[i] = script.Function{Name: string(f.GetName()), Flags: script.Flags(f.GetFlags())}
		if f.GetHasDescription() {
			functions[i].Description = new(string(f.GetDescription()))
		}
	}
	return functions
}

// readFunctions validates the function libraries in the loaded RDB file. It runs before any of the file's keys are
// stored.
func (rm *rdbManager) readFunctions(forCatalog bool) (err error) {
	rm.functions, err = rm.g.Node.Env.Scripts.ReadLibraries(rm.content.Libraries)
	if err == nil && forCatalog && !catalog.LibrariesFit(encodeLibraries(&script.Functions{}, rm.functions)) {
		err = fmt.Errorf("its function libraries exceed %d KiB", catalog.MaxLibraryBytes>>10)
	}
	if err != nil {
		rm.content.Close()
		rm.content = nil
	}
	return err
}

// publishFunctions installs the libraries from the loaded RDB file, if any, for the whole cluster. If the node has an
// on-disk log and the catalog already holds libraries, those are newer and are kept.
func (rm *rdbManager) publishFunctions(ctx context.Context) error {
	scripts, m := rm.g.Node.Env.Scripts, rm.g.member
	if rm.functions == nil {
		return nil
	}
	if m != nil {
		m.applyFunctions(m.Cluster.Functions())
	}
	switch prev := scripts.Functions(); {
	case prev.Len()+rm.functions.Len() == 0, prev.Version > 0 && rm.g.storage.store != nil:
	case m == nil:
		scripts.SetFunctions(prev.Version+1, rm.functions)
	default:
		swapped, err := m.SwapFunctions(ctx, prev, rm.functions)
		if !swapped {
			return fmt.Errorf("store the function libraries from %s: %w", rm.Path(), cmp.Or[error](err, catalog.StaleEpoch))
		}
	}
	return nil
}
