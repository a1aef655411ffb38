package configcmd

import (
	"strings"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/reply"
)

// Troupe's own help text says "setting". The argument names below say "parameter" because COMMAND DOCS must match
// Redis.

var configSpec = command.Spec{
	Name:       "config",
	Number:     64,
	Group:      command.GroupServer,
	Since:      "2.0.0",
	Summary:    "Reads and changes settings",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&configGetSpec,
		&configHelpSpec,
		&configResetstatSpec,
		&configRewriteSpec,
		&configSetSpec,
	},
}

var configGetSpec = command.Spec{
	Name:       "get",
	Number:     65,
	Group:      command.GroupServer,
	Since:      "2.0.0",
	Summary:    "Returns the settings whose names match the given patterns",
	Complexity: "O(N), where N is the number of patterns given",
	Arity:      -3,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "parameter", Type: command.ArgString, Multiple: true},
	},
	History: []command.Change{
		{Since: "7.0.0", Description: "Accepts multiple patterns."},
	},
}

var configHelpSpec = command.Spec{
	Name:       "help",
	Number:     66,
	Group:      command.GroupServer,
	Since:      "5.0.0",
	Summary:    "Describes the CONFIG subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Route:      command.RouteLocal,
}

var configResetstatSpec = command.Spec{
	Name:       "resetstat",
	Number:     67,
	Group:      command.GroupServer,
	Since:      "2.0.0",
	Summary:    "Resets the counters reported by INFO",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
}

var configRewriteSpec = command.Spec{
	Name:       "rewrite",
	Number:     68,
	Group:      command.GroupServer,
	Since:      "2.8.0",
	Summary:    "Writes the settings to the configuration file",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
}

var configSetSpec = command.Spec{
	Name:       "set",
	Number:     69,
	Group:      command.GroupServer,
	Since:      "2.0.0",
	Summary:    "Changes one or more settings atomically",
	Complexity: "O(N), where N is the number of settings given",
	Arity:      -4,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "data", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "parameter", Type: command.ArgString},
			{Name: "value", Type: command.ArgString},
		}},
	},
	History: []command.Change{
		{Since: "7.0.0", Description: "Accepts multiple settings."},
	},
}

const errNoConfigFile reply.Error = "ERR The server is running without a config file"

var configHelpLines = []string{
	"GET <pattern> [<pattern> ...]",
	"    Returns the names and values of the settings that match any of the glob patterns.",
	"SET <setting> <value> [<setting> <value> ...]",
	"    Changes settings atomically. Most apply to the whole cluster; addresses, threads",
	"    and the log level apply only to this node.",
	"RESETSTAT",
	"    Resets the counters reported by INFO.",
	"REWRITE",
	"    Writes the settings that have changed since startup to this node's configuration file.",
}

// maxConfigPatterns limits the number of wildcard arguments to CONFIG GET, because each is matched against every
// setting.
const maxConfigPatterns = 256

const errTooManyConfigPatterns reply.Error = "ERR too many patterns: CONFIG GET takes at most 256"

// checkConfigPatterns returns an error if the CONFIG GET patterns are too numerous or too complex, and "" otherwise.
func checkConfigPatterns(args [][]byte) reply.Error {
	patterns := 0
	for _, arg := range args {
		if _, exact := glob.LiteralPrefix(arg); exact {
			continue
		}
		if patterns++; patterns > maxConfigPatterns {
			return errTooManyConfigPatterns
		}
		if glob.TooComplex(arg) {
			return reply.ErrPatternTooComplex
		}
	}
	return ""
}

func (h *handlers) configGet(s *session.Session, r *session.LocalCall) {
	if reason := checkConfigPatterns(r.Args[2:]); reason != "" {
		r.Out.Error(reason)
		return
	}
	pairs := h.settings.Get(r.Args[2:])
	r.Out.Map(len(pairs))
	for _, p := range pairs {
		if portValue, ok := s.Port.Setting(strings.ToLower(p.Name)); ok {
			p.Value = portValue
		}
		r.Out.BulkString(p.Name)
		r.Out.BulkString(p.Value)
	}
}

func configHelp(_ *session.Session, r *session.LocalCall) { handler.WriteHelp(r, configHelpLines) }
