package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/command"
)

// commandSyntax is what the command line shows about a command.
type commandSyntax struct {
	Arguments string `json:"arguments"` // such as "key [NX | XX]"
	Summary   string `json:"summary"`
	// Words holds the subcommands or keywords that can follow the command's name.
	Words []string `json:"words,omitempty"`
}

// handleSyntax sends the syntax of each supported command, under a name such as "CONFIG GET".
func (c *Console) handleSyntax(w http.ResponseWriter, _ *http.Request) {
	all := map[string]commandSyntax{}
	for _, info := range c.cfg.Table.All() {
		if info.Route == command.RouteRefuse && len(info.Subs()) == 0 ||
			c.cfg.Table.ByFullName([]byte(info.FullName)) != info {
			continue
		}
		syntax := commandSyntax{formatArgs(info.Args, " "), info.Summary, keywords(info.Args)}
		for _, sub := range info.Subs() {
			if sub.Route != command.RouteRefuse {
				syntax.Arguments, syntax.Words = "subcommand", append(syntax.Words, strings.ToUpper(sub.Name))
			}
		}
		slices.Sort(syntax.Words)
		syntax.Words = slices.Compact(syntax.Words)
		all[strings.ToUpper(strings.ReplaceAll(info.FullName, "|", " "))] = syntax
	}
	writeJSON(w, all)
}

func formatArgs(args []command.Arg, separator string) string {
	parts := make([]string, len(args))
	for i := range args {
		parts[i] = formatArg(&args[i])
	}
	return strings.Join(parts, separator)
}

func formatArg(arg *command.Arg) string {
	var value string
	switch arg.Type {
	case command.ArgPureToken:
	case command.ArgBlock:
		value = formatArgs(arg.Args, " ")
	case command.ArgOneOf:
		value = formatArgs(arg.Args, " | ")
		if !arg.Optional || arg.Multiple || arg.Token != "" {
			value = "<" + value + ">"
		}
	default:
		value = cmp.Or(arg.Display, arg.Name)
	}
	text := strings.TrimSpace(arg.Token + " " + value)
	if arg.MultipleToken {
		text += " [" + text + " ...]"
	} else if arg.Multiple {
		text += " [" + value + " ...]"
	}
	if arg.Optional {
		return "[" + text + "]"
	}
	return text
}

func keywords(args []command.Arg) (words []string) {
	for i := range args {
		if args[i].Token != "" {
			words = append(words, strings.ToUpper(args[i].Token))
		}
		words = append(words, keywords(args[i].Args)...)
	}
	return words
}
