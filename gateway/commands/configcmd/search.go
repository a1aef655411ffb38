package configcmd

import (
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
)

var searchConfigSpec = command.Spec{
	Name:       "ft.config",
	Number:     942,
	Group:      command.GroupModule,
	Module:     command.SearchModule,
	Since:      "1.0.0",
	Summary:    "Reads, describes or changes the search settings under their older names",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      command.Admin | command.Module | command.NoScript,
	ACL:        command.CatAdmin | command.CatDangerous | command.CatSearch,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "action", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "get", Type: command.ArgPureToken, Token: "GET"},
			{Name: "help", Type: command.ArgPureToken, Token: "HELP"},
			{Name: "set", Type: command.ArgPureToken, Token: "SET"},
		}},
		{Name: "option", Type: command.ArgString},
		{Name: "value", Type: command.ArgString, Optional: true},
	},
}

// searchConfig implements FT.CONFIG. As in RediSearch, some mistakes get a status instead of an error.
func (h *handlers) searchConfig(s *session.Session, r *session.LocalCall) {
	switch action := r.Args[1]; {
	case option.Is(action, "SET"):
		h.setSearchOption(s, r)
	case option.Is(action, "GET"), option.Is(action, "HELP"):
		h.writeSearchOptions(r.Out, r.Args[2], option.Is(action, "HELP"))
	default:
		r.Out.Simple("No such configuration action")
	}
}

func (h *handlers) setSearchOption(s *session.Session, r *session.LocalCall) {
	o, ok := config.FindSearchOption(r.Args[2])
	if !ok {
		r.Out.Error("Invalid option")
		return
	}
	args, status := option.Scanner{Args: r.Args[3:]}, "OK"
	value, err := o.ParseChange(&args)
	if err != nil {
		r.Out.Error(reply.Error(err.Error()))
		return
	}
	if args.Len() > 0 {
		status = "EXCESSARGS"
	}
	h.setConfig(s, r, [][]byte{[]byte(o.Setting()), []byte(value)}, status)
}

// writeSearchOptions writes the option with the given name, or all of them for "*".
func (h *handlers) writeSearchOptions(out *reply.Writer, name []byte, withHelp bool) {
	var options []config.SearchOption
	if o, ok := config.FindSearchOption(name); ok {
		options = append(options, o)
	} else if string(name) == "*" {
		options = config.SearchOptions
	}
	if out.Resp3() {
		out.Map(len(options))
	} else {
		out.Array(len(options))
	}
	for _, o := range options {
		writeSearchOption(out, o, o.Value(h.settings), withHelp)
	}
}

func writeSearchOption(out *reply.Writer, o config.SearchOption, value string, withHelp bool) {
	var help []string
	if withHelp {
		help = []string{"Description", o.Help(), "Value"}
	}
	if !out.Resp3() {
		out.Array(2 + len(help))
	}
	out.Simple(o.Name)
	if withHelp && out.Resp3() {
		out.Map(2)
	}
	for _, text := range help {
		out.Simple(text)
	}
	if value == "" {
		out.Null()
	} else {
		out.BulkString(value)
	}
}
