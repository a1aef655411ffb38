package console

import (
	"bytes"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/node/audit"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/command"
)

const hiddenArguments = " (redacted)"

// unknownName returns the words of args that were meant to name a command. All others must not be shown, because the
// command may be a mistyped AUTH.
func unknownName(table *command.Table, args [][]byte) (name string, hasMore bool) {
	if table.Lookup(args[0]) != nil { // The subcommand is unknown.
		return joinArgs(args[:2], 0), len(args) > 2
	}
	name = joinArgs(args[:1], 0)
	if i := strings.Index(strings.ToLower(name), "auth"); i >= 0 && i+len("auth") < len(name) { // A space is missing.
		return name[:i+len("auth")] + "…", true
	}
	return name, len(args) > 1
}

// echoOf returns a typed line without its secrets. args are its words, and info is nil if they name no command.
func echoOf(table *command.Table, line string, info *command.Info, args [][]byte) string {
	if info == nil {
		name, hasMore := unknownName(table, args)
		if hasMore {
			name += hiddenArguments
		}
		return name
	}
	shown := slices.Clone(args)
	redactFrom := func(first int, redact func(string) string) {
		for i := first; i < len(args); i++ {
			shown[i] = []byte(redact(string(args[i])))
		}
	}
	switch info.FullName {
	case "acl|deluser", "acl|getuser": // Unlike the slow log, the echo is seen only by the user who typed the names.
	case "acl|setuser":
		redactFrom(3, audit.RedactRule)
	case "troupe|import", "troupe|standby":
		redactFrom(2, audit.RedactURL)
	default:
		shown = stats.Redacted(info, args)
	}
	if slices.EqualFunc(shown, args, bytes.Equal) {
		return line
	}
	return string(bytes.Join(shown, []byte(" ")))
}

// echoOfMalformed returns a line that cannot be parsed, so that the user can correct it, or "" if it may have a secret.
func echoOfMalformed(table *command.Table, line string) string {
	name, _, _ := strings.Cut(strings.TrimSpace(line), " ")
	if info := table.Lookup([]byte(name)); info != nil && len(info.Keys) > 0 && info.Name != "migrate" {
		return line
	}
	return ""
}
