package acl

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/glob"
)

// Reason identifies why access was denied. If a user's selectors deny a command for different reasons, the highest
// Reason is reported to the client.
type Reason uint8

// The possible outcomes of an access check.
const (
	Allowed Reason = iota
	DeniedCommand
	DeniedKey
	DeniedChannel
	DeniedAuth
	DeniedCertificate // a client certificate names no enabled user
)

// String returns the reason as ACL LOG shows it.
func (r Reason) String() string {
	return [...]string{"", "command", "key", "channel", "auth", "tls-cert"}[r]
}

// maxObjectLen is the length in bytes to which a Denial truncates a key or channel name.
const maxObjectLen = 1024

// Denial explains why a user may not run a command. The zero value means that the command is allowed.
type Denial struct {
	Reason Reason
	Object string // the denied command's full name, or the denied key or channel
}

// Explain returns the sentence with which ACL DRYRUN reports the denial for the named user.
func (d Denial) Explain(user string) string {
	if d.Reason == DeniedCommand {
		return "User " + user + " has no permissions to run the '" + d.Object + "' command"
	}
	return "User " + user + " has no permissions to access the '" + d.Object + "' " + d.Reason.String()
}

// Message returns the text of the error for the denied client, without an error code. Unlike Explain, it does not name
// a key or channel, so it contains no line break.
func (d Denial) Message(user string) string {
	if d.Reason == DeniedCommand {
		return d.Explain(user)
	}
	return "No permissions to access a " + d.Reason.String()
}

// Check returns why the user may not run a command, or the zero Denial if it is allowed. args is the whole command and
// must satisfy its arity. scratch is a buffer for key positions, which Check grows as needed and the caller may reuse.
func (u *User) Check(info *command.Info, args [][]byte, scratch *[]command.KeyPos) Denial {
	*scratch = keysOf(info, args, (*scratch)[:0])
	worst, worstPos := DeniedCommand, 0
	for _, s := range u.Selectors {
		reason, pos := s.check(info, args, *scratch)
		if reason == Allowed {
			return Denial{}
		}
		if reason > worst || reason == worst && pos > worstPos {
			worst, worstPos = reason, pos
		}
	}
	if worst == DeniedCommand {
		return Denial{worst, info.DisplayName()}
	}
	return Denial{worst, string(args[worstPos][:min(len(args[worstPos]), maxObjectLen)])}
}

// MayRun reports whether the user may run a command, without checking its keys or channels. args need not satisfy the
// arity.
func (u *User) MayRun(info *command.Info, args [][]byte) bool {
	return slices.ContainsFunc(u.Selectors, func(s *Selector) bool { return s.mayRun(info, args) })
}

// MayReadAllWith reports whether a single selector allows both the command and reading every key. SORT requires this
// for BY and GET.
func (u *User) MayReadAllWith(info *command.Info, args [][]byte) bool {
	keys := keysOf(info, args, nil)
	return slices.ContainsFunc(u.Selectors, func(s *Selector) bool {
		reason, _ := s.check(info, args, keys)
		return reason == Allowed && s.mayReadAll()
	})
}

// MayUseChannel reports whether some selector allows the given channel or channel pattern.
func (u *User) MayUseChannel(name []byte, pattern bool) bool {
	return Scope(u.Selectors).MayUseChannel(name, pattern)
}

// MayUseChannelWith reports whether a single selector allows both the command and the channel.
func (u *User) MayUseChannelWith(info *command.Info, name []byte) bool {
	return slices.ContainsFunc(u.Selectors, func(s *Selector) bool {
		return s.mayRun(info, nil) && s.mayUseChannel(name, false)
	})
}

// check returns the reason why the selector denies a command, and the position of the offending key or channel.
func (s *Selector) check(info *command.Info, args [][]byte, keys []command.KeyPos) (Reason, int) {
	if !s.mayRun(info, args) {
		return DeniedCommand, 0
	}
	for _, k := range keys {
		if !s.mayUseKey(args[k.Pos], keyPermission(info, k.Access)) {
			return DeniedKey, k.Pos
		}
	}
	if info.Flags&command.PubSub == 0 {
		return Allowed, 0
	}
	switch info.FullName {
	case "publish", "spublish":
		args = args[:2]
	case "subscribe", "ssubscribe", "psubscribe":
	default:
		return Allowed, 0
	}
	for pos := 1; pos < len(args); pos++ {
		if !s.mayUseChannel(args[pos], info.FullName == "psubscribe") {
			return DeniedChannel, pos
		}
	}
	return Allowed, 0
}

func (s *Selector) mayRun(info *command.Info, args [][]byte) bool {
	return s.commands.has(info) || info.Flags&command.NoAuth != 0 ||
		len(args) > 1 && s.firstArgs != nil && s.hasFirstArg(info, string(args[1]))
}

func requiredPermission(a command.KeyAccess) (p permission) {
	if a&command.Access != 0 {
		p |= read
	}
	if a&(command.Insert|command.Update|command.Delete) != 0 {
		p |= write
	}
	return p
}

func (s *Selector) mayUseKey(key []byte, need permission) bool {
	return s.allKeys || slices.ContainsFunc(s.keys, func(p keyPattern) bool {
		return p.perm&need == need && glob.Match([]byte(p.glob), key, false)
	})
}

func (s *Selector) mayReadAll() bool { return s.mayUseAll(read) }

func (s *Selector) mayUseAll(need permission) bool {
	return s.allKeys ||
		slices.ContainsFunc(s.keys, func(p keyPattern) bool { return p.glob == "*" && p.perm&need != 0 })
}

// mayUsePrefix reports whether one pattern allows every key that begins with prefix, which it does if it matches the
// prefix and ends in a wildcard. A pattern with a bracket does not count, because its last star may be within a class.
func (s *Selector) mayUsePrefix(prefix string, need permission) bool {
	return s.mayUseAll(need) || slices.ContainsFunc(s.keys, func(p keyPattern) bool {
		return p.perm&need == need && strings.HasSuffix(p.glob, "*") && !strings.HasSuffix(p.glob, `\*`) &&
			!strings.Contains(p.glob, "[") && glob.Match([]byte(p.glob), []byte(prefix), false)
	})
}

// mayUseChannel reports whether the selector allows a channel or, if pattern is true, a channel pattern. A pattern is
// allowed only if the selector allows all channels or lists exactly the same pattern.
func (s *Selector) mayUseChannel(name []byte, pattern bool) bool {
	return s.allChannels || slices.ContainsFunc(s.channels, func(c string) bool {
		return pattern && c == string(name) || !pattern && glob.Match([]byte(c), name, false)
	})
}

// keysOf appends the positions of a command's keys to keys. Key specs search for a keyword without parsing the options
// before it, so a client could hide a key from the ACL check, as in GEORADIUS … STORE mine STORE yours. keysOf
// therefore also parses the options of the commands in keyOptions.
func keysOf(info *command.Info, args [][]byte, keys []command.KeyPos) []command.KeyPos {
	keys, _ = command.Keys(info, args, keys) // even on error, Keys returns every key that the command could use
	if info.KeyPos > 0 {
		return keys
	}
	opts, ok := keyOptions[info.FullName]
	for i := opts.first; ok && i < len(args)-1; i++ {
		switch word := strings.ToLower(string(args[i])); {
		case !slices.Contains(opts.keywords, word):
			i += opts.values[word]
		case word == "streams":
			for n := range (len(args) - i - 1) / 2 {
				keys = append(keys, command.KeyPos{Pos: i + 1 + n, Access: info.Keys[0].Access})
			}
			return keys
		default:
			i++
			keys = append(keys, command.KeyPos{Pos: i, Access: command.OW | command.Update})
		}
	}
	return keys
}

// keyOptions describes the commands whose keys appear among options that can come in any order.
var keyOptions = map[string]struct {
	first    int            // the position of the first option
	keywords []string       // options that are followed by keys
	values   map[string]int // argument counts of other options whose values could be mistaken for a keyword
}{
	"georadius":         {first: 6, keywords: []string{"store", "storedist"}},
	"georadiusbymember": {first: 5, keywords: []string{"store", "storedist"}},
	"sort":              {first: 2, keywords: []string{"store"}, values: map[string]int{"by": 1, "get": 1, "limit": 2}},
	"xreadgroup":        {first: 1, keywords: []string{"streams"}, values: map[string]int{"group": 2}},
}

// keyPermission returns the permission that a command needs for a key. The key specs of RedisTimeSeries mostly ask for
// none, which would let a user delete samples that it may only read.
func keyPermission(info *command.Info, access command.KeyAccess) permission {
	if info.Module == command.TimeSeriesModule {
		if info.Flags&command.Write != 0 {
			access |= command.Update
		}
		if access&command.RO != 0 {
			access |= command.Access
		}
	}
	return requiredPermission(access)
}
