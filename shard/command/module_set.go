package command

import (
	"slices"
	"strings"
)

// A ModuleSet is a set of the modules that a server may lack regardless of its release. Nodes send it to each other.
type ModuleSet uint8

// loadableModules is in the order of the bits of a ModuleSet, which must never change.
var loadableModules = []*ModuleSpec{JSONModule, BloomModule, TimeSeriesModule, SearchModule}

// AsSet returns the set that holds m. It is empty if m is nil or is compiled into Redis.
func (m *ModuleSpec) AsSet() ModuleSet {
	if i := slices.Index(loadableModules, m); i >= 0 {
		return 1 << i
	}
	return 0
}

// String returns the names of the modules, separated by commas.
func (s ModuleSet) String() string {
	var names []string
	for _, m := range loadableModules {
		if s&m.AsSet() != 0 {
			names = append(names, m.Name)
		}
	}
	return strings.Join(names, ",")
}
