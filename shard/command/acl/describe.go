package acl

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/command"
)

// Commands returns the rules for the selector's commands, separated by spaces.
func (s *Selector) Commands() string { return s.commandRules }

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
	parts := []string{s.keyRules("%RW~"), "resetchannels", s.Channels(), s.commandRules}
	if s.allChannels {
		parts[1] = ""
	}
	return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), " ")
}

func sign(allowed bool) string {
	if allowed {
		return "+"
	}
	return "-"
}

// describe sets s.commandRules to a short list of rules that yields the selector's commands. Tools compare this text,
// so it matches Redis 7.0: first +@all or -@all, then the best-matching categories, then individual commands.
func (s *Selector) describe(table *command.Table) {
	base := s.commands.hasFutureCommands()
	rules := []string{sign(base) + "@all"}
	var covered commandSet // the commands allowed by the rules so far
	if base {
		covered = allCommands
	}
	categories := make([][]*command.Info, len(command.CategoryNames()))
	for i := range categories {
		categories[i] = InCategory(table, 1<<i)
	}
	remaining := s.commands
	for best := closestCategory(categories, &remaining, base); best >= 0; best = closestCategory(categories, &remaining,
		base) {
		rules = append(rules, sign(!base)+"@"+command.CategoryNames()[best])
		for _, info := range categories[best] {
			covered.set(info, !base)
			remaining.set(info, base)
		}
	}
	for _, info := range table.All() {
		allowed := s.commands.has(info)
		if allowed != covered.has(info) {
			rules = append(rules, sign(allowed)+info.FullName)
			covered.set(info, allowed)
		}
		if !allowed {
			for _, arg := range s.firstArgs[info.ID] {
				rules = append(rules, "+"+info.FullName+"|"+arg)
			}
		}
	}
	s.commandRules = strings.Join(rules, " ")
}

// closestCategory returns the index of the category that best describes how set deviates from base, the default
// permission. A category qualifies if most of its commands deviate. The one with the fewest exceptions wins, and ties
// go to the larger category. The result is -1 if no category qualifies.
func closestCategory(categories [][]*command.Info, set *commandSet, base bool) int {
	best, fewest := -1, 0
	for i, list := range categories {
		exceptions := 0
		for _, info := range list {
			if set.has(info) == base {
				exceptions++
			}
		}
		if 2*exceptions < len(list) &&
			(best < 0 || exceptions < fewest || exceptions == fewest && len(list) > len(categories[best])) {
			best, fewest = i, exceptions
		}
	}
	return best
}
