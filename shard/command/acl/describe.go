package acl

import (
	"slices"
	"strings"
)

// Commands returns the rules for the selector's commands, separated by spaces. The first rule is +@all or -@all. The
// others are in the order in which they were given, without those that a later rule for the same name has replaced.
func (s *Selector) Commands() string {
	base := "-@all"
	if s.commands.hasFutureCommands() {
		base = "+@all"
	}
	return strings.Join(append([]string{base}, s.commandRules...), " ")
}

// Keys returns the rules for the selector's keys, separated by spaces.
func (s *Selector) Keys() string { return s.keyRules("~") }

// keyRules returns the selector's key rules. star is the prefix to print before a "*" pattern that has both read and
// write permission.
func (s *Selector) keyRules(star string) string {
	if s.allKeys {
		return "~*"
	}
	rules := make([]string, len(s.keys))
	for i, p := range s.keys {
		prefix := [...]string{read: "%R~", write: "%W~", read | write: "~"}[p.perm]
		if p == (keyPattern{"*", read | write}) {
			prefix = star
		}
		rules[i] = prefix + p.glob
	}
	return strings.Join(rules, " ")
}

// Channels returns the rules for the selector's channels, separated by spaces.
func (s *Selector) Channels() string {
	switch {
	case s.allChannels:
		return "&*"
	case len(s.channels) == 0:
		return ""
	}
	return "&" + strings.Join(s.channels, " &")
}

// rules returns the rules that turn an empty selector into s.
func (s *Selector) rules() string {
	// Write a "*" pattern as "%RW~*". "~*" would be parsed as allkeys, after which no further pattern is accepted.
	parts := []string{s.keyRules("%RW~"), "resetchannels", s.Channels(), s.Commands()}
	if s.allChannels {
		parts[1] = ""
	}
	return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), " ")
}
