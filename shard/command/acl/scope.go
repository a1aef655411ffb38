package acl

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
)

// Scope holds those of a user's selectors that count for one purpose, such as a feature that shows data without running
// a command on its keys. A selector's patterns apply only to its own commands, so (~* +strlen) reveals no value.
type Scope []*Selector

// ScopeOf returns the selectors that allow at least one of the given commands.
func (u *User) ScopeOf(commands ...*command.Info) (scope Scope) {
	for _, s := range u.Selectors {
		if slices.ContainsFunc(commands, s.commands.has) {
			scope = append(scope, s)
		}
	}
	return scope
}

// ValueScope returns the selectors whose keys' values the command via may reveal. They allow either that command or
// DUMP, which reads a value of any type.
func (u *User) ValueScope(table *command.Table, via *command.Info) Scope {
	return u.ScopeOf(via, table.ByFullName([]byte("dump")))
}

// MayReadAll reports whether some selector allows reading every key.
func (scope Scope) MayReadAll() bool { return slices.ContainsFunc(scope, (*Selector).mayReadAll) }

// MayWriteAll reports whether some selector allows writing every key.
func (scope Scope) MayWriteAll() bool {
	return slices.ContainsFunc(scope, func(s *Selector) bool { return s.mayUseAll(write) })
}

// MayRead reports whether some selector allows reading key.
func (scope Scope) MayRead(key []byte) bool {
	return slices.ContainsFunc(scope, func(s *Selector) bool { return s.mayUseKey(key, read) })
}

// MayWrite reports whether some selector allows writing key.
func (scope Scope) MayWrite(key []byte) bool {
	return slices.ContainsFunc(scope, func(s *Selector) bool { return s.mayUseKey(key, write) })
}

// MayReadPrefix reports whether some selector allows reading every key that begins with prefix.
func (scope Scope) MayReadPrefix(prefix string) bool {
	return slices.ContainsFunc(scope, func(s *Selector) bool { return s.mayUsePrefix(prefix, read) })
}

// MayWritePrefix reports whether some selector allows writing every key that begins with prefix.
func (scope Scope) MayWritePrefix(prefix string) bool {
	return slices.ContainsFunc(scope, func(s *Selector) bool { return s.mayUsePrefix(prefix, write) })
}

// MayUseChannel reports whether some selector allows the given channel or channel pattern.
func (scope Scope) MayUseChannel(name []byte, pattern bool) bool {
	return slices.ContainsFunc(scope, func(s *Selector) bool { return s.mayUseChannel(name, pattern) })
}
