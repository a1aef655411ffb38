package config

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/troupedb/troupe/gateway/node/config/conf"
)

// These internal settings record how the node was started.
const (
	ConfigFile     = "config-file"      // absolute path of the configuration file, or ""
	SecretsInFiles = "secrets-in-files" // space-separated names of the settings that were read from separate files
)

// Description holds the facts about a parameter that are needed to start a node and to document the parameter.
type Description struct {
	Name, Alias string
	// Doc describes the parameter in one sentence. It is empty if the parameter has no effect.
	Doc string
	// NoEffectReason explains why the parameter has no effect. It is empty if the parameter takes effect.
	NoEffectReason string
	// Fixed is true if the node uses the default value regardless of the value given at startup.
	Fixed bool
}

// All describes every parameter that clients can read with CONFIG GET.
func All() (all []Description) {
	for i := range parameters {
		if p := &parameters[i]; !p.internal {
			all = append(all, Description{
				Name: p.name, Alias: p.alias, Doc: p.doc, NoEffectReason: p.noEffectReason,
				Fixed: p.noEffectReason != "" && p.fixedReason != "",
			})
		}
	}
	return all
}

// fileState tracks the values that the node's configuration file is assumed to contain.
type fileState struct {
	mu     sync.Mutex           // held while the file is being written
	values map[*parameter]value // the values at startup or at the last rewrite; changing them needs Store.mu too
	named  map[*parameter]bool  // whether the value was given, and is not merely the default; guarded by Store.mu
}

// Rewrite calls write with the result of Changes, except for the values that come from other nodes' flags and files.
// Concurrent calls are serialized.
func (s *Store) Rewrite(write func(changes []conf.Change) error) error {
	s.file.mu.Lock()
	defer s.file.mu.Unlock()
	current := s.valuesToWrite()
	changes := changesBetween(s.file.values, current)
	if err := write(changes); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.file.values = current
	for _, c := range changes {
		s.file.named[s.params[c.Name]] = true
	}
	return nil
}

func (s *Store) valuesToWrite() map[*parameter]value {
	s.mu.Lock()
	defer s.mu.Unlock()
	values := maps.Clone(s.values)
	for p := range s.chosen {
		if !s.overridden[p] {
			values[p] = s.file.values[p]
		}
	}
	return values
}

// Changes returns the settings that have changed since startup or since the last successful Rewrite.
func (s *Store) Changes() []conf.Change {
	s.mu.Lock()
	defer s.mu.Unlock()
	return changesBetween(s.file.values, s.values)
}

func changesBetween(previous, current map[*parameter]value) (changes []conf.Change) {
	for i := range parameters {
		if p := &parameters[i]; !p.internal && current[p] != previous[p] {
			changes = append(changes,
				conf.Change{Name: p.name, Alias: p.alias, Lines: directiveLines(p.kind, current[p].text)})
		}
	}
	return changes
}

// directiveLines splits a value into the arguments of one or more directives, in a form that Redis can also read.
func directiveLines(k kind, text string) [][]string {
	switch args := strings.Split(text, " "); k.(type) {
	case outputLimits:
		return slices.Collect(slices.Chunk(args, 4))
	case savePoints, percentiles, shutdownFlags:
		return [][]string{args}
	}
	return [][]string{{text}}
}
