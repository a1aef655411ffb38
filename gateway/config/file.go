package config

import (
	"slices"
	"strings"
	"sync"

	"github.com/troupedb/troupe/gateway/config/conf"
)

// Internal settings that tell what the node was started with.
const (
	ConfigFile     = "config-file"      // the absolute path of its configuration file, "" without one
	SecretsInFiles = "secrets-in-files" // the names of settings that were read from files of their own, with spaces
)

// Description is what whoever starts a node needs to know of a parameter.
type Description struct {
	Name, Alias string
	// NoEffect is why nothing obeys it, "" if something does.
	NoEffectReason string
	// Fixed tells that the node keeps its usual value, whatever it is started with.
	Fixed bool
}

// All describes the parameters that CONFIG GET shows.
func All() (all []Description) {
	for i := range parameters {
		if p := &parameters[i]; !p.internal {
			all = append(all, Description{p.name, p.alias, p.noEffectReason, p.noEffectReason != "" && p.fixedReason != ""})
		}
	}
	return all
}

// file is what a Store knows of the node's configuration file.
type fileState struct {
	mu     sync.Mutex           // held while it is written
	values map[*parameter]value // at the start, or when it was written last
}

// Rewrite implements session.Config.
func (s *Store) Rewrite(write func(changes []conf.Change) error) error {
	s.file.mu.Lock()
	defer s.file.mu.Unlock()
	changes, current := s.changesSince(s.file.values)
	if err := write(changes); err != nil {
		return err
	}
	s.file.values = current
	return nil
}

// Changes implements session.Config.
func (s *Store) Changes() []conf.Change {
	s.file.mu.Lock()
	defer s.file.mu.Unlock()
	changes, _ := s.changesSince(s.file.values)
	return changes
}

// since returns how the present values differ from earlier ones, and the present ones.
func (s *Store) changesSince(previous map[*parameter]value) (changes []conf.Change, current map[*parameter]value) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range parameters {
		if p := &parameters[i]; !p.internal && s.values[p] != previous[p] {
			changes = append(changes, conf.Change{Name: p.name, Alias: p.alias, Lines: directiveLines(p.kind, s.values[p].text)})
		}
	}
	return changes, s.values
}

// linesOf returns a value as lines of arguments, in the form that Redis reads too.
func directiveLines(k kind, text string) [][]string {
	switch args := strings.Split(text, " "); k.(type) {
	case outputLimits:
		return slices.Collect(slices.Chunk(args, 4))
	case savePoints, percentiles, shutdownFlags:
		return [][]string{args}
	}
	return [][]string{{text}}
}
