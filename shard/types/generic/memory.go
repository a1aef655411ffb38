package generic

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var memorySpec = command.Spec{
	Name:       "memory",
	Number:     135,
	Group:      command.GroupServer,
	Since:      "4.0.0",
	Summary:    "Groups the subcommands that report and manage memory usage",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&MemoryDoctorSpec,
		&MemoryHelpSpec,
		&MemoryMallocStatsSpec,
		&MemoryPurgeSpec,
		&MemoryStatsSpec,
		&memoryUsageSpec,
	},
}

// MemoryHelpSpec is the spec of MEMORY HELP. The command has no key, so its handler is in package programs.
var MemoryHelpSpec = command.Spec{
	Name:       "help",
	Number:     136,
	Group:      command.GroupServer,
	Since:      "4.0.0",
	Summary:    "Describes the MEMORY subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Route:      command.RouteSaga,
}

var memoryUsageSpec = command.Spec{
	Name:       "usage",
	Number:     137,
	Group:      command.GroupServer,
	Since:      "4.0.0",
	Summary:    "Returns the number of bytes that a key and its value use",
	Complexity: "O(N), where N is the number of elements sampled",
	Arity:      -3,
	Flags:      command.ReadOnly,
	Keys: []command.KeySpec{
		{Access: command.RO, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "count", Type: command.ArgInteger, Token: "SAMPLES", Optional: true},
	},
}

// memoryUsage accepts the SAMPLES option for compatibility but ignores it, because objects track their own size.
func memoryUsage(c *engine.Ctx) {
	for i := 3; i < len(c.Args); i += 2 {
		if !c.ArgIs(i, "SAMPLES") || i+1 == len(c.Args) {
			c.Out.Error(reply.ErrSyntax)
			return
		}
		samples, ok := c.Int(i + 1)
		if !ok {
			return
		}
		if samples < 0 {
			c.Out.Error(reply.ErrSyntax)
			return
		}
	}
	r, ok := peekOrNull(c)
	if !ok {
		return
	}
	c.Out.Int(c.KS.MemBytes(r) + data.TableBytes)
}
