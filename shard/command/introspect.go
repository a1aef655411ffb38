package command

import (
	"bytes"

	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/reply"
)

// WriteCount writes the reply to COMMAND COUNT, which does not count subcommands.
func (t *Table) WriteCount(w *reply.Writer) { w.Int(int64(len(t.top))) }

// WriteList writes the reply to COMMAND LIST. filter holds the arguments after LIST: either none, or FILTERBY followed
// by MODULE, ACLCAT or PATTERN and a value.
func (t *Table) WriteList(w *reply.Writer, filter [][]byte) {
	matches, ok := listFilter(filter)
	if !ok {
		w.Error(reply.ErrSyntax)
		return
	}
	if len(filter) > 0 && glob.TooComplex(filter[len(filter)-1]) {
		w.Error(reply.ErrPatternTooComplex)
		return
	}
	var names []string
	for _, info := range t.all {
		if info.Flags&Internal == 0 && matches(info) {
			names = append(names, info.DisplayName())
		}
	}
	w.Array(len(names))
	for _, name := range names {
		w.BulkString(name)
	}
}

func listFilter(args [][]byte) (matches func(*Info) bool, ok bool) {
	if len(args) == 0 {
		return func(*Info) bool { return true }, true
	}
	if len(args) != 3 || !equalFold(args[0], "filterby") {
		return nil, false
	}
	filterType, wanted := args[1], args[2]
	switch {
	case equalFold(filterType, "module"):
		return func(info *Info) bool { return info.Module != nil && string(wanted) == info.Module.Name }, true
	case equalFold(filterType, "aclcat"):
		cat := ParseCategory(wanted)
		return func(info *Info) bool { return info.cats&cat != 0 }, true
	case equalFold(filterType, "pattern"):
		return func(info *Info) bool {
			return glob.Match(wanted, []byte(info.FullName), true)
		}, true
	default:
		return nil, false
	}
}

// Errors of COMMAND GETKEYS.
const (
	errNoSuchCommand reply.Error = "ERR Invalid command specified"
	errNoKeys        reply.Error = "ERR The command has no key arguments"
	errArgCount      reply.Error = "ERR Invalid number of arguments specified for command"
)

// WriteGetKeys writes the reply to COMMAND GETKEYS. args is the command to inspect and must not be empty.
func (t *Table) WriteGetKeys(w *reply.Writer, args [][]byte) {
	keys, err := t.keysOf(args)
	if err != "" {
		w.Error(err)
		return
	}
	w.Array(len(keys))
	for _, key := range keys {
		w.Bulk(args[key.Pos])
	}
}

// WriteGetKeysAndFlags writes the reply to COMMAND GETKEYSANDFLAGS. args is as in WriteGetKeys.
func (t *Table) WriteGetKeysAndFlags(w *reply.Writer, args [][]byte) {
	keys, err := t.keysOf(args)
	if err != "" {
		w.Error(err)
		return
	}
	w.Array(len(keys))
	for _, key := range keys {
		w.Array(2)
		w.Bulk(args[key.Pos])
		writeNames(w, "", key.Access.AppendNames(nil))
	}
}

func (t *Table) keysOf(args [][]byte) ([]KeyPos, reply.Error) {
	info := t.Lookup(args[0])
	if info != nil && len(info.children) > 0 && len(args) > 1 {
		info = info.Sub(args[1])
	}
	switch {
	case info == nil:
		return nil, errNoSuchCommand
	case !info.HasKeys():
		return nil, errNoKeys
	case !info.AcceptsArgCount(len(args)):
		return nil, errArgCount
	}
	keys, err := Keys(info, args, nil)
	if err != nil {
		return nil, ErrInvalidArgs
	}
	return keys, ""
}

// commandHelp holds the lines of COMMAND HELP.
var commandHelp = []string{
	"(no subcommand)",
	"    Show details of every command.",
	"COUNT",
	"    Show the number of commands.",
	"LIST [FILTERBY <MODULE <name>|ACLCAT <category>|PATTERN <pattern>>]",
	"    List command names, optionally filtered.",
	"INFO [<command-name> ...]",
	"    Show details of the named commands, or of every command if none is named.",
	"DOCS [<command-name> ...]",
	"    Show documentation for the named commands, or for every command if none is named.",
	"GETKEYS <full-command>",
	"    List the key arguments of a command.",
	"GETKEYSANDFLAGS <full-command>",
	"    List the key arguments of a command, with the access flags of each.",
}

// WriteCommandHelp writes the reply to COMMAND HELP. name is the command name as the client sent it.
func WriteCommandHelp(w *reply.Writer, name []byte) { WriteHelp(w, name, commandHelp) }

// WriteHelp writes the reply to the HELP subcommand of a container command such as CONFIG. The reply consists of a
// header that shows name, followed by lines and an entry for HELP itself.
func WriteHelp(w *reply.Writer, name []byte, lines []string) {
	w.Array(len(lines) + 3)
	w.Simple(string(bytes.ToUpper(name)) + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:")
	for _, line := range lines {
		w.Simple(line)
	}
	w.Simple("HELP")
	w.Simple("    Prints this help.")
}

// writeNames writes names as a set of simple strings, each with the given prefix.
func writeNames(w *reply.Writer, prefix string, names []string) {
	w.Set(len(names))
	for _, name := range names {
		w.Simple(prefix + name)
	}
}
