package generic

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
)

// Subcommands of MEMORY that concern a node; their handlers are the gateway's.
var (
	MemoryDoctorSpec      = memoryNodeSpec("doctor", 386, "What is wrong with the memory of this node", "nondeterministic_output", "request_policy:all_shards", "response_policy:special")
	MemoryMallocStatsSpec = memoryNodeSpec("malloc-stats", 387, "What the allocator says", "nondeterministic_output", "request_policy:all_shards", "response_policy:special")
	MemoryPurgeSpec       = memoryNodeSpec("purge", 388, "Gives free memory back to the system", "request_policy:all_shards", "response_policy:all_succeeded")
	MemoryStatsSpec       = memoryNodeSpec("stats", 389, "What takes memory on this node", "nondeterministic_output", "request_policy:all_shards", "response_policy:special")
)

func memoryNodeSpec(name string, number uint16, summary string, tips ...string) command.Spec {
	flags := command.Flag(0)
	if slices.Contains(tips, "nondeterministic_output") {
		flags = command.Nondeterministic
	}
	return command.Spec{
		Flags: flags,
		Name:  name, Number: number, Group: command.GroupServer, Since: "4.0.0",
		Summary: summary, Complexity: "Depends on how much memory is in use", Arity: 2,
		Tips: tips, Route: command.RouteLocal,
	}
}
