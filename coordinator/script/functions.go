package script

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
)

// Functions is a set of libraries. It is immutable, and its zero value is empty. Its methods return errors of type
// reply.Error.
type Functions struct {
	// Version increases with each change. It is 0 until the set is installed with SetFunctions.
	Version   uint64
	Libraries []*Library           // sorted by name
	byName    map[string]*Function // keyed by lowercase name
}

// Functions returns the current libraries.
func (e *Engine) Functions() *Functions { return e.functions.Load() }

// SetFunctions replaces the libraries if version is newer than the current one, and reports whether it did. Running
// functions are not affected.
func (e *Engine) SetFunctions(version uint64, set *Functions) bool {
	next := *set
	next.Version = version
	for {
		current := e.functions.Load()
		if current.Version >= version {
			return false
		}
		if e.functions.CompareAndSwap(current, &next) {
			return true
		}
	}
}

// ReadLibraries reads each source as ReadLibrary does, and returns the libraries as a set.
func (e *Engine) ReadLibraries(sources []string) (*Functions, error) {
	return e.readLibraries(sources, math.MaxInt64, math.MaxInt)
}

// RestoreLibraries reads the libraries in a client's FUNCTION RESTORE payload. Unlike in ReadLibraries, the libraries
// share one budget of steps and one limit on the size of their function names and descriptions.
func (e *Engine) RestoreLibraries(sources []string) (*Functions, error) {
	return e.readLibraries(sources, restoreSteps, maxRestoredNames)
}

// maxRestoredNames limits the total size, in bytes, of the function names and descriptions in one FUNCTION RESTORE.
const maxRestoredNames = 1 << 20

func (e *Engine) readLibraries(sources []string, budget int64, nameBudget int) (*Functions, error) {
	libraries := make([]*Library, len(sources))
	for i, code := range sources {
		var err error
		if libraries[i], err = e.readLibrary(code, &budget); err != nil {
			return nil, err
		}
		if nameBudget -= libraries[i].nameBytes(); nameBudget < 0 {
			return nil, reply.Error("ERR the function names and descriptions in the libraries are too long")
		}
	}
	return NewFunctions(libraries)
}

// NewFunctions returns the set of the given libraries. It fails if two libraries or two functions have the same name.
func NewFunctions(libraries []*Library) (*Functions, error) {
	s := &Functions{Libraries: slices.Clone(libraries), byName: map[string]*Function{}}
	slices.SortFunc(s.Libraries, func(a, b *Library) int { return cmp.Compare(a.Name, b.Name) })
	for i, l := range s.Libraries {
		if i > 0 && s.Libraries[i-1].Name == l.Name {
			return nil, reply.Error("ERR Library " + l.Name + " already exists")
		}
	}
	for _, l := range libraries {
		for i := range l.Functions {
			f := &l.Functions[i]
			name := strings.ToLower(f.Name)
			if s.byName[name] != nil {
				return nil, reply.Error("ERR Function " + f.Name + " already exists")
			}
			s.byName[name] = f
		}
	}
	return s, nil
}

// Find returns the function with the given name, ignoring case, or nil if there is none.
func (s *Functions) Find(name []byte) *Function {
	lower := make([]byte, 0, 64) // stays on the stack
	for _, c := range name {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		lower = append(lower, c)
	}
	return s.byName[string(lower)]
}

// Len returns the number of functions.
func (s *Functions) Len() int { return len(s.byName) }

// Library returns the library with the given name, or nil if there is none.
func (s *Functions) Library(name string) *Library {
	i, ok := slices.BinarySearchFunc(s.Libraries, name, func(l *Library, name string) int {
		return cmp.Compare(l.Name, name)
	})
	if !ok {
		return nil
	}
	return s.Libraries[i]
}

// Sources returns the source code of each library.
func (s *Functions) Sources() (sources []string) {
	for _, l := range s.Libraries {
		sources = append(sources, l.Code)
	}
	return sources
}

// Bytes returns the total length of the code, function names and descriptions.
func (s *Functions) Bytes() (n int) {
	for _, l := range s.Libraries {
		n += len(l.Code) + l.nameBytes()
	}
	return n
}

// With returns the union of two sets. If both sets have a library with the same name, With fails, unless replace is
// set, in which case the library from the argument wins.
func (s *Functions) With(other *Functions, replace bool) (*Functions, error) {
	kept := slices.DeleteFunc(slices.Clone(s.Libraries), func(l *Library) bool {
		return replace && other.Library(l.Name) != nil
	})
	return NewFunctions(append(kept, other.Libraries...))
}

// Without returns the set without the named library. It fails if there is no such library.
func (s *Functions) Without(name string) (*Functions, error) {
	if s.Library(name) == nil {
		return nil, reply.Error("ERR Library not found")
	}
	return NewFunctions(slices.DeleteFunc(slices.Clone(s.Libraries), func(l *Library) bool { return l.Name == name }))
}

// Includes reports whether s contains every library of other, with the same code.
func (s *Functions) Includes(other *Functions) bool {
	return !slices.ContainsFunc(other.Libraries, func(l *Library) bool { return s.Matching(l.Name, l.Code) == nil })
}

// Matching returns the library with the given name and code, or nil if there is none.
func (s *Functions) Matching(name, code string) *Library {
	if l := s.Library(name); l != nil && l.Code == code {
		return l
	}
	return nil
}
