package info

import (
	"github.com/troupedb/troupe/shard/command"
)

var latencySpec = command.Spec{
	Name:       "latency",
	Number:     399,
	Group:      command.GroupServer,
	Since:      "2.8.13",
	Summary:    "Inspects latency spikes and command latencies",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&latencyDoctorSpec,
		&latencyGraphSpec,
		&latencyHelpSpec,
		&latencyHistogramSpec,
		&latencyHistorySpec,
		&latencyLatestSpec,
		&latencyResetSpec,
	},
}

var latencyDoctorSpec = command.Spec{
	Name:       "doctor",
	Number:     400,
	Group:      command.GroupServer,
	Since:      "2.8.13",
	Summary:    "Summarizes the latency spikes and suggests remedies",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	Tips:       []string{"nondeterministic_output", "request_policy:all_nodes", "response_policy:special"},
	NodeScoped: true,
	Route:      command.RouteLocal,
}

var latencyGraphSpec = command.Spec{
	Name:       "graph",
	Number:     401,
	Group:      command.GroupServer,
	Since:      "2.8.13",
	Summary:    "Draws a graph of the latency spikes of an event",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	Tips:       []string{"nondeterministic_output", "request_policy:all_nodes", "response_policy:special"},
	NodeScoped: true,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "event", Type: command.ArgString},
	},
}

var latencyHelpSpec = command.Spec{
	Name:       "help",
	Number:     402,
	Group:      command.GroupServer,
	Since:      "2.8.13",
	Summary:    "Describes the LATENCY subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Route:      command.RouteLocal,
}

var latencyHistogramSpec = command.Spec{
	Name:       "histogram",
	Number:     403,
	Group:      command.GroupServer,
	Since:      "7.0.0",
	Summary:    "Returns latency histograms by command",
	Complexity: "O(1)",
	Arity:      -2,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	Tips:       []string{"nondeterministic_output", "request_policy:all_nodes", "response_policy:special"},
	NodeScoped: true,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "command", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

var latencyHistorySpec = command.Spec{
	Name:       "history",
	Number:     404,
	Group:      command.GroupServer,
	Since:      "2.8.13",
	Summary:    "Returns the latency spikes of an event",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	Tips:       []string{"nondeterministic_output", "request_policy:all_nodes", "response_policy:special"},
	NodeScoped: true,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "event", Type: command.ArgString},
	},
}

var latencyLatestSpec = command.Spec{
	Name:       "latest",
	Number:     405,
	Group:      command.GroupServer,
	Since:      "2.8.13",
	Summary:    "Returns the latest latency spike of each event",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	Tips:       []string{"nondeterministic_output", "request_policy:all_nodes", "response_policy:special"},
	NodeScoped: true,
	Route:      command.RouteLocal,
}

var latencyResetSpec = command.Spec{
	Name:       "reset",
	Number:     406,
	Group:      command.GroupServer,
	Since:      "2.8.13",
	Summary:    "Clears the latency history",
	Complexity: "O(1)",
	Arity:      -2,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	Tips:       []string{"request_policy:all_nodes", "response_policy:agg_sum"},
	NodeScoped: true,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "event", Type: command.ArgString, Optional: true, Multiple: true},
	},
}
