package acl

import (
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/glob"
)

// ruleError explains why a rule was rejected, using Redis's wording where it has one.
type ruleError string

func (e ruleError) Error() string { return string(e) }

const (
	errSyntax     ruleError = "Syntax error"
	errUnknown    ruleError = "Unknown command or category name in ACL"
	errFirstArg   ruleError = "Allowing first-arg of a subcommand is not supported"
	errNoPassword ruleError = "The password you are trying to remove from the user does not exist"
	errHash       ruleError = "The password hash must be exactly 64 characters and contain only lowercase " +
		"hexadecimal characters"
	errAfterAllKeys ruleError = "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does " +
		"not have any effect. " +
		"Try 'resetkeys' to start with an empty list of patterns"
	errAfterAllChannels ruleError = "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid " +
		"and does not have any effect. " +
		"Try 'resetchannels' to start with an empty list of channels"
)

// Selector is a set of commands, together with the keys and channels that they may use. A user may run a command if a
// single selector allows the command and all of its keys and channels.
type Selector struct {
	commands     commandSet
	firstArgs    map[int][]string // allowed first arguments, by command.Info.ID
	keys         []keyPattern
	channels     []string
	allKeys      bool
	allChannels  bool
	commandRules []string // the rules for commands since the last +@all or -@all, in lower case
}

// permission is the set of operations allowed on a key.
type permission uint8

const (
	read permission = 1 << iota
	write
)

type keyPattern struct {
	glob string
	perm permission
}

// commandSet has one bit per command.Info.ID. The last element stands for commands that future versions add.
type commandSet [(command.MaxNumber+1)/64 + 1]uint64

var allCommands = func() (all commandSet) {
	for i := range all {
		all[i] = ^uint64(0)
	}
	return all
}()

func (c *commandSet) has(info *command.Info) bool { return c[info.ID/64]&(1<<(info.ID%64)) != 0 }

// hasFutureCommands reports whether the set includes future commands, which it does if it was derived from +@all.
func (c *commandSet) hasFutureCommands() bool { return c[len(c)-1] != 0 }

// set adds or removes a command and its subcommands.
func (c *commandSet) set(info *command.Info, allowed bool) {
	if bit := uint64(1) << (info.ID % 64); allowed {
		c[info.ID/64] |= bit
	} else {
		c[info.ID/64] &^= bit
	}
	for _, sub := range info.Subs() {
		c.set(sub, allowed)
	}
}

// InCategory returns the commands and subcommands of a category.
func InCategory(table *command.Table, category command.Category) (list []*command.Info) {
	for _, info := range table.All() {
		if info.Flags&command.Internal == 0 && info.Categories()&category != 0 {
			list = append(list, info)
		}
	}
	return list
}

func (s *Selector) clone() *Selector {
	c := *s
	c.firstArgs, c.keys, c.channels = maps.Clone(s.firstArgs), slices.Clone(s.keys), slices.Clone(s.channels)
	c.commandRules = slices.Clone(s.commandRules)
	return &c
}

// apply applies one rule.
func (s *Selector) apply(table *command.Table, rule string) error {
	switch strings.ToLower(rule) {
	case "":
		return errSyntax
	case "allkeys", "~*":
		s.allKeys, s.keys = true, nil
	case "resetkeys":
		s.allKeys, s.keys = false, nil
	case "allchannels", "&*":
		s.allChannels, s.channels = true, nil
	case "resetchannels":
		s.allChannels, s.channels = false, nil
	case "allcommands", "+@all":
		s.commands, s.firstArgs, s.commandRules = allCommands, nil, nil
	case "nocommands", "-@all":
		s.commands, s.firstArgs, s.commandRules = commandSet{}, nil, nil
	case "alldbs": // Valkey writes this rule for every user. In Troupe, every user has access to all databases.
	case "resetdbs":
		return errDatabases
	default:
		if strings.HasPrefix(strings.ToLower(rule), "db=") {
			return errDatabases
		}
		switch rule[0] {
		case '~', '%':
			return s.addKeys(rule)
		case '&':
			return s.addChannels(rule[1:])
		case '+', '-':
			if err := s.setCommands(table, rule[1:], rule[0] == '+'); err != nil {
				return err
			}
			s.recordCommandRule(rule)
			return nil
		}
		return errSyntax
	}
	return nil
}

// spaces holds the characters that separate rules. Names and patterns must not contain them.
const spaces = " \t\n\v\f\r\x00"

var permissions = map[string]permission{
	"": read | write, "%R": read, "%W": write, "%RW": read | write, "%WR": read | write,
}

const errComplexPattern ruleError = "The pattern is too complex"

func tooComplex(pattern string) bool { return glob.TooComplex([]byte(pattern)) }

func (s *Selector) addKeys(rule string) error {
	letters, glob, _ := strings.Cut(rule, "~")
	perm := permissions[strings.ToUpper(letters)]
	switch at := slices.IndexFunc(s.keys, func(p keyPattern) bool { return p.glob == glob }); {
	case s.allKeys:
		return errAfterAllKeys
	case perm == 0 || strings.ContainsAny(glob, spaces):
		return errSyntax
	case tooComplex(glob):
		return errComplexPattern
	case at >= 0:
		s.keys[at].perm |= perm
	default:
		s.keys = append(s.keys, keyPattern{glob, perm})
	}
	return nil
}

func (s *Selector) addChannels(glob string) error {
	switch {
	case s.allChannels:
		return errAfterAllChannels
	case strings.ContainsAny(glob, spaces):
		return errSyntax
	case tooComplex(glob):
		return errComplexPattern
	case !slices.Contains(s.channels, glob):
		s.channels = append(s.channels, glob)
	}
	return nil
}

// setCommands allows or denies a command, a subcommand or, if name starts with "@", a category.
func (s *Selector) setCommands(table *command.Table, name string, allowed bool) error {
	var list []*command.Info
	if category, ok := strings.CutPrefix(name, "@"); ok {
		list = InCategory(table, command.ParseCategory([]byte(category)))
	} else if info := table.ByFullName([]byte(name)); info != nil {
		list = append(list, info)
	} else if bar := strings.LastIndexByte(name, '|'); allowed && bar >= 0 {
		return s.addFirstArg(table.ByFullName([]byte(name[:bar])), name[bar+1:])
	}
	if len(list) == 0 {
		return errUnknown
	}
	for _, info := range list {
		s.commands.set(info, allowed)
		delete(s.firstArgs, info.ID)
	}
	return nil
}

// recordCommandRule adds a rule to s.commandRules. It removes the earlier rules for the same name and for that name's
// subcommands or first arguments, because the new rule overrides them.
func (s *Selector) recordCommandRule(rule string) {
	rule = lowerASCII(rule)
	s.commandRules = append(slices.DeleteFunc(s.commandRules, func(earlier string) bool {
		rest, ok := strings.CutPrefix(earlier[1:], rule[1:])
		return ok && (rest == "" || rest[0] == '|')
	}), rule)
}

// lowerASCII is like strings.ToLower, but preserves all other bytes, because a first argument need not be UTF-8.
func lowerASCII(text string) string {
	b := []byte(text)
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			b[i] = c + 'a' - 'A'
		}
	}
	return string(b)
}

// addFirstArg applies a rule such as +select|0.
func (s *Selector) addFirstArg(info *command.Info, arg string) error {
	switch {
	case info == nil:
		return errUnknown
	case info.Parent != nil:
		return errFirstArg
	case arg == "" || strings.ContainsAny(arg, spaces):
		return errSyntax
	case len(info.Subs()) > 0:
		return errUnknown
	case s.firstArgs == nil:
		s.firstArgs = map[int][]string{}
	}
	if !s.hasFirstArg(info, arg) {
		// The slice may be shared with an older version of the user.
		s.firstArgs[info.ID] = append(slices.Clip(s.firstArgs[info.ID]), arg)
	}
	return nil
}

func (s *Selector) hasFirstArg(info *command.Info, arg string) bool {
	return slices.ContainsFunc(s.firstArgs[info.ID], func(a string) bool {
		return len(a) == len(arg) && strings.EqualFold(a, arg)
	})
}
