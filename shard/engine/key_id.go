package engine

import "slices"

// keyID identifies a key in a Go map.
type keyID struct {
	db   uint8
	name string
}

// sortedNames returns the names of the keys of m that are in database db. They are sorted so that map iteration order
// cannot affect the engine's behavior.
func sortedNames[V any](m map[keyID]V, db int) (names []string) {
	for k := range m {
		if int(k.db) == db {
			names = append(names, k.name)
		}
	}
	slices.Sort(names)
	return names
}
