package script

import (
	"strings"

	quoted "github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/reply"
)

// Flags are the properties that a script declares in a shebang line such as "#!lua flags=no-writes,allow-oom".
type Flags uint8

// The script flags of Redis 7.0. Compat marks a script without a shebang line, which declares no flags and runs as
// scripts did before Redis 7. NoCluster and AllowCrossSlotKeys have no effect, because any script may use any keys. The
// catalog stores these values, so they must not change.
const (
	NoWrites Flags = 1 << iota
	AllowOOM
	AllowStale
	NoCluster
	AllowCrossSlotKeys
	Compat
)

var flagNames = [...]struct {
	name string
	flag Flags
}{
	{"no-writes", NoWrites},
	{"allow-oom", AllowOOM},
	{"allow-stale", AllowStale},
	{"no-cluster", NoCluster},
	{"allow-cross-slot-keys", AllowCrossSlotKeys},
}

// ReadShebang parses the shebang line of a script and returns its flags and the remaining text. The remaining text
// starts with the shebang's line break, so that line numbers match the client's source.
func ReadShebang(body string) (flags Flags, rest string, err error) {
	if !strings.HasPrefix(body, "#!") {
		return Compat, body, nil
	}
	line, _, found := strings.Cut(body, "\n")
	if !found {
		return 0, "", reply.Error("ERR Invalid script shebang")
	}
	fields, ok := quoted.Split(line)
	if !ok {
		return 0, "", reply.Error("ERR Invalid engine in script shebang")
	}
	if fields[0] != "#!lua" {
		return 0, "", reply.Error("ERR Unexpected engine in script shebang: " + oneLine(fields[0]))
	}
	for _, field := range fields[1:] {
		list, ok := strings.CutPrefix(field, "flags=")
		if !ok {
			return 0, "", reply.Error("ERR Unknown lua shebang option: " + oneLine(field))
		}
		parsed, err := readFlags(list)
		if err != nil {
			return 0, "", err
		}
		flags |= parsed
	}
	return flags, body[len(line):], nil
}

func readFlags(list string) (flags Flags, err error) {
	if list == "" {
		return 0, nil
	}
	for _, name := range strings.Split(list, ",") {
		flag := flagNamed(name)
		if flag == 0 {
			return 0, reply.Error("ERR Unexpected flag in script shebang: " + oneLine(name))
		}
		flags |= flag
	}
	return flags, nil
}

// flagNamed returns the flag with the given name, or 0 if there is none.
func flagNamed(name string) Flags {
	for _, f := range flagNames {
		if f.name == name {
			return f.flag
		}
	}
	return 0
}

// Names returns the names of the flags, in Redis's order.
func (flags Flags) Names() (names []string) {
	for _, f := range flagNames {
		if flags&f.flag != 0 {
			names = append(names, f.name)
		}
	}
	return names
}
