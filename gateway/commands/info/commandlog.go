package info

import (
	"strings"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// commandlogSpec describes COMMANDLOG, which comes from Valkey 8.1. It extends SLOWLOG with two more logs.
var commandlogSpec = command.Spec{
	Name:       "commandlog",
	Number:     670,
	Group:      command.GroupServer,
	Since:      "8.1.0",
	Summary:    "Inspects the logs of slow commands, large requests and large replies",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&commandlogGetSpec,
		&commandlogHelpSpec,
		&commandlogLenSpec,
		&commandlogResetSpec,
	},
}

var logTypeArg = command.Arg{Name: "type", Type: command.ArgOneOf, Args: []command.Arg{
	{Name: "slow", Type: command.ArgPureToken, Token: "SLOW"},
	{Name: "large-request", Type: command.ArgPureToken, Token: "LARGE-REQUEST"},
	{Name: "large-reply", Type: command.ArgPureToken, Token: "LARGE-REPLY"},
}}

var commandlogGetSpec = command.Spec{
	Name:       "get",
	Number:     671,
	Group:      command.GroupServer,
	Since:      "8.1.0",
	Summary:    "Returns the most recent entries of a command log",
	Complexity: "O(N), where N is the number of entries returned",
	Arity:      4,
	Flags:      command.Admin | command.Loading | command.Stale,
	Tips:       []string{"request_policy:all_nodes", "nondeterministic_output"},
	Route:      command.RouteLocal,
	NodeScoped: true,
	Args:       []command.Arg{{Name: "count", Type: command.ArgInteger}, logTypeArg},
}

var commandlogHelpSpec = command.Spec{
	Name:       "help",
	Number:     672,
	Group:      command.GroupServer,
	Since:      "8.1.0",
	Summary:    "Describes the COMMANDLOG subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Route:      command.RouteLocal,
}

var commandlogLenSpec = command.Spec{
	Name:       "len",
	Number:     673,
	Group:      command.GroupServer,
	Since:      "8.1.0",
	Summary:    "Returns the number of entries in a command log",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.Loading | command.Stale,
	Tips:       []string{"request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output"},
	Route:      command.RouteLocal,
	NodeScoped: true,
	Args:       []command.Arg{logTypeArg},
}

var commandlogResetSpec = command.Spec{
	Name:       "reset",
	Number:     674,
	Group:      command.GroupServer,
	Since:      "8.1.0",
	Summary:    "Clears a command log",
	Complexity: "O(N), where N is the number of entries",
	Arity:      3,
	Flags:      command.Admin | command.Loading | command.Stale,
	Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
	NodeScoped: true,
	Args:       []command.Arg{logTypeArg},
}

var commandlogHelpLines = []string{
	"GET <count> (SLOW|LARGE-REQUEST|LARGE-REPLY)",
	"    Returns the most recent entries of a log (-1 returns all), in the format of SLOWLOG GET.",
	"    For large requests and replies, the size in bytes takes the place of the duration.",
	"LEN (SLOW|LARGE-REQUEST|LARGE-REPLY)",
	"    Returns the number of entries in a log.",
	"RESET (SLOW|LARGE-REQUEST|LARGE-REPLY)",
	"    Removes all entries from a log.",
}

func commandlogHelp(_ *session.Session, r *session.LocalCall) {
	handler.WriteHelp(r, commandlogHelpLines)
}

const errLogType reply.Error = "ERR type should be one of the following: slow, large-request, large-reply"

// namedLog selects the log that the last argument names.
var namedLog logSelector = func(m *stats.CommandMetrics, args [][]byte) *stats.CommandLog {
	switch strings.ToLower(string(args[len(args)-1])) {
	case "slow":
		return &m.SlowLog
	case "large-request":
		return &m.LargeRequests
	case "large-reply":
		return &m.LargeReplies
	}
	return nil
}
