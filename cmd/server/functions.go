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
	m.g.Node.Env.Scripts.SetFunctions(prev.Version+1, next) // this node's replica may be behind
	return true, nil
}

// encodeLibraries returns those of next. Of those that have not changed it gives only the names.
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

// adoptFunctions gives the node the catalog's libraries. It compiles nothing, as the node's lease waits for it.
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
		m.g.log.Error("the cluster has libraries of functions that this node does not take", "error", err)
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

// readFunctions checks the libraries of the file that was read, before any of its keys are kept.
func (rm *rdbManager) readFunctions(forCatalog bool) (err error) {
	rm.functions, err = rm.g.Node.Env.Scripts.ReadLibraries(rm.content.Libraries)
	if err == nil && forCatalog && !catalog.LibrariesFit(encodeLibraries(&script.Functions{}, rm.functions)) {
		err = fmt.Errorf("its libraries of functions have more than %d KiB", catalog.MaxLibraryBytes>>10)
	}
	if err != nil {
		rm.content.Close()
		rm.content = nil
	}
	return err
}

// bringFunctions makes the libraries of the file the cluster's, if the node begins with one. Where each change is kept on the
// disk, libraries that the catalog has are newer, and stay.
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
			return fmt.Errorf("keep the libraries of functions of %s: %w", rm.Path(), cmp.Or[error](err, catalog.StaleEpoch))
		}
	}
	return nil
}
