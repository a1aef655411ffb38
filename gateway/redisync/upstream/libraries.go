package upstream

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// Each master of a Redis Cluster has its own function libraries, whereas Troupe has one set for the whole cluster. The
// import tracks the libraries of each master and installs their union. A conflict between masters does not end a live
// import, because it arises whenever a new version is deployed to one master after another. It prevents a check and a
// switch for as long as it lasts.

// sourceLibraries holds the function libraries of one master or file.
type sourceLibraries struct {
	origin string // the address of the master, or the name of the file
	set    *script.Functions
}

// mergeLibraries returns the union of the sources' libraries. It leaves out any library that conflicts with one from an
// earlier source, and describes the first such conflict.
func mergeLibraries(sources []sourceLibraries) (union []*script.Library, conflict string) {
	type definition struct {
		origin string
		*script.Library
	}
	libraries, functions := map[string]definition{}, map[string]definition{}
	add := func(d definition) (conflict string) {
		if other, exists := libraries[d.Name]; exists && other.Code == d.Code {
			return ""
		} else if exists {
			return fmt.Sprintf("the function library %q differs between %s and %s", d.Name, other.origin, d.origin)
		}
		for _, f := range d.Functions {
			if other, exists := functions[strings.ToLower(f.Name)]; exists {
				return fmt.Sprintf("the libraries %q of %s and %q of %s both define the function %q",
					other.Name, other.origin, d.Name, d.origin, f.Name)
			}
		}
		for _, f := range d.Functions {
			functions[strings.ToLower(f.Name)] = d
		}
		libraries[d.Name], union = d, append(union, d.Library)
		return ""
	}
	for _, source := range sources {
		for _, l := range source.set.Libraries {
			conflict = cmp.Or(conflict, add(definition{source.origin, l}))
		}
	}
	return union, conflict
}

var errLibrariesTooLarge = fmt.Errorf("function libraries are limited to %d KiB in total", catalog.MaxLibraryBytes>>10)

// compileLibraries runs the code of libraries to discover their functions. Its errors are fatal.
func (j *job) compileLibraries(codes []string) (*script.Functions, error) {
	if len(strings.Join(codes, "\n"))-len(codes) >= catalog.MaxLibraryBytes {
		return nil, fatalError{errLibrariesTooLarge}
	}
	set, err := j.Server.Scripts.RestoreLibraries(codes)
	if err != nil {
		return nil, fatalError{fmt.Errorf("a function library cannot be loaded: %w", err)}
	}
	return set, nil
}

// editLibraries returns a master's libraries after a FUNCTION command, which has succeeded on that master.
func (j *job) editLibraries(set *script.Functions, args [][]byte) (_ *script.Functions, err error) {
	is := func(i int, word string) bool { return i < len(args) && engine.IsKeyword(args[i], word) }
	var codes []string
	switch {
	case is(1, "FLUSH"):
		return &script.Functions{}, nil
	case is(1, "DELETE") && len(args) == 3:
		return set.Without(string(args[2]))
	case is(1, "LOAD") && len(args) >= 3:
		codes = []string{string(args[len(args)-1])}
	case is(1, "RESTORE") && len(args) >= 3:
		if codes, err = rdb.ReadLibraries(args[2]); err != nil {
			return nil, err
		}
	default:
		return nil, errors.New("the subcommand is not supported")
	}
	added, err := j.compileLibraries(codes)
	if err != nil || is(3, "FLUSH") {
		return added, err
	}
	if set, err = set.With(added, true); err == nil && set.Bytes() > catalog.MaxLibraryBytes {
		return nil, errLibrariesTooLarge
	}
	return set, err
}

// applyFunctions applies FUNCTION commands, given in RESP, to the master's libraries and installs the new union.
func (l *masterLink) applyFunctions(commands []byte) error {
	if len(commands) == 0 {
		return nil
	}
	l.librariesMu.Lock()
	defer l.librariesMu.Unlock()
	var parser resp.Parser
	limits := resp.DefaultLimits()
	for len(commands) > 0 {
		args, n, _ := parser.Next(commands, &limits) // The batchReader has parsed them before.
		set, err := l.job.editLibraries(l.libraries[l.index].set, args)
		if err != nil {
			return fatalError{fmt.Errorf("%s failed on this cluster: %w", describeCommand(commands, 0), err)}
		}
		l.libraries[l.index].set, commands = set, commands[n:]
		l.job.updateStatus(func(s *Status) { s.Applied++ })
	}
	return l.applier.installLibraries(l.libraries)
}

// installLibraries replaces the cluster's libraries with the union of the sources, and reports any conflict.
func (a *applier) installLibraries(sources []sourceLibraries) error {
	union, conflict := mergeLibraries(sources)
	if conflict != "" {
		a.job.Log.Warn("the source's masters have conflicting function libraries", "conflict", conflict)
		conflict = "the source's masters conflict, because " + conflict + "; make them agree with FUNCTION LOAD " +
			"REPLACE or FUNCTION DELETE before the switch"
	}
	a.job.updateStatus(func(s *Status) { s.Conflict = conflict })
	var codes []string
	for _, l := range union {
		codes = append(codes, l.Code)
	}
	return a.setLibraries(codes)
}

// setLibraries replaces all of the cluster's libraries in one step.
func (a *applier) setLibraries(codes []string) error {
	return a.do("FUNCTION", []byte("RESTORE"), rdb.LibrariesPayload(codes), []byte("FLUSH"))
}

// checkNoConflict returns an error while the libraries of the source's masters conflict.
func (j *job) checkNoConflict() error {
	if conflict := j.currentStatus().Conflict; conflict != "" {
		return errors.New(conflict)
	}
	return nil
}
