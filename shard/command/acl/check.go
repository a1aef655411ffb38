package acl

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/glob"
)

// Reason is what a user is denied. Where selectors have several reasons, the client hears the largest.
type Reason uint8

// The reasons.
const (
	Allowed Reason = iota
	DeniedCommand
	DeniedKey
	DeniedChannel
	DeniedAuth
)

// String returns the reason as ACL LOG shows it.
func (r Reason) String() string { return [...]string{"", "command", "key", "channel", "auth"}[r] }

// maxObject is how many bytes of a key or channel a Denial has.
const maxObject = 1024

// Denial is why a user may not run a command. The zero value allows it.
type Denial struct {
	Reason Reason
	Object string // the full name of the command, the key or the channel
}

// Check tells whether the user may run a command. args are all of its words, as many as its arity admits. room is memory
// for the positions of keys, which Check grows and the caller may keep for the next call.
func (u *User) Check(info *command.Info, args [][]byte, scratch *[]command.KeyPos) Denial {
	*scratch = keysOf(info, args, (*scratch)[:0])
	worst, at := DeniedCommand, 0
	for _, s := range u.Selectors {
		reason, pos := s.check(info, args, *scratch)
		if reason == Allowed {
			return Denial{}
		}
		if reason > worst || reason == worst && pos > at {
			worst, at = reason, pos
		}
	}
	if worst == DeniedCommand {
		return Denial{worst, info.FullName}
	}
	return Denial{worst, string(args[at][:min(len(args[at]), maxObject)])}
}

// MayRun tells whether the user may run a command with some keys and channels. args may be of any number.
func (u *User) MayRun(info *command.Info, args [][]byte) bool {
	return slices.ContainsFunc(u.Selectors, func(s *Selector) bool { return s.mayRun(info, args) })
}

// MayReadAllWith tells whether one selector allows both the command and to read every key. SORT needs that for BY and GET.
func (u *User) MayReadAllWith(info *command.Info, args [][]byte) bool {
	keys := keysOf(info, args, nil)
	return slices.ContainsFunc(u.Selectors, func(s *Selector) bool {
		reason, _ := s.check(info, args, keys)
		return reason == Allowed && s.mayReadAll()
	})
}

// MayReadAll tells whether a selector allows to read every key.
func (u *User) MayReadAll() bool { return slices.ContainsFunc(u.Selectors, (*Selector).mayReadAll) }

// MayRead tells whether a selector allows to read a key.
func (u *User) MayRead(key []byte) bool {
	return slices.ContainsFunc(u.Selectors, func(s *Selector) bool { return s.mayUseKey(key, read) })
}

// MayListen tells whether a selector allows a channel, or a pattern of channels.
func (u *User) MayUseChannel(name []byte, pattern bool) bool {
	return slices.ContainsFunc(u.Selectors, func(s *Selector) bool { return s.mayUseChannel(name, pattern) })
}

// check returns what the selector denies, and the position of that key or channel.
func (s *Selector) check(info *command.Info, args [][]byte, keys []command.KeyPos) (Reason, int) {
	if !s.mayRun(info, args) {
		return DeniedCommand, 0
	}
	for _, k := range keys {
		if !s.mayUseKey(args[k.Pos], requiredPermission(k.Access)) {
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
	return s.commands.has(info) || info.Flags&command.NoAuth != 0 || len(args) > 1 && s.firstArgs != nil && s.hasFirstArg(info, string(args[1]))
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

func (s *Selector) mayReadAll() bool {
	return s.allKeys || slices.ContainsFunc(s.keys, func(p keyPattern) bool { return p.glob == "*" && p.perm&read != 0 })
}

// mayListen allows a pattern only if the selector has the very same one.
func (s *Selector) mayUseChannel(name []byte, pattern bool) bool {
	return s.allChannels || slices.ContainsFunc(s.channels, func(c string) bool {
		return pattern && c == string(name) || !pattern && glob.Match([]byte(c), name, false)
	})
}

// keysOf appends the keys of a command. Key specs look for a keyword without parsing the options before it, so a client
// can hide a key from them, as in GEORADIUS … STORE mine STORE yours. Such commands are parsed here as well.
func keysOf(info *command.Info, args [][]byte, keys []command.KeyPos) []command.KeyPos {
	keys, _ = command.Keys(info, args, keys) // with an error it returns all that the command could use
	if info.KeyPos > 0 {
		return keys
	}
	o, ok := keyOptions[info.FullName]
	for i := o.first; ok && i < len(args)-1; i++ {
		switch word := strings.ToLower(string(args[i])); {
		case !slices.Contains(o.keywords, word):
			i += o.values[word]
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

// keyOptions are the commands that name keys among options which may come in any order.
var keyOptions = map[string]struct {
	first    int            // the position of the first option
	keywords []string       // that keys follow
	values   map[string]int // how many words follow other options, where these could look like a keyword
}{
	"georadius":         {first: 6, keywords: []string{"store", "storedist"}},
	"georadiusbymember": {first: 5, keywords: []string{"store", "storedist"}},
	"sort":              {first: 2, keywords: []string{"store"}, values: map[string]int{"by": 1, "get": 1, "limit": 2}},
	"xreadgroup":        {first: 1, keywords: []string{"streams"}, values: map[string]int{"group": 2}},
}
