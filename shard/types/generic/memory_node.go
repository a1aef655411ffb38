package generic

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
)

// Specs of the MEMORY subcommands that apply to a whole node. The gateway implements them.
var (
	MemoryDoctorSpec = memoryNodeSpec("doctor", 386, "Reports memory problems on this node",
		"nondeterministic_output", "request_policy:all_shards", "response_policy:special")
	MemoryMallocStatsSpec = memoryNodeSpec("malloc-stats", 387, "Returns allocator statistics",
		"nondeterministic_output", "request_policy:all_shards", "response_policy:special")
	MemoryPurgeSpec = memoryNodeSpec("purge", 388, "Releases unused memory to the operating system",
		"request_policy:all_shards", "response_policy:all_succeeded")
	MemoryStatsSpec = memoryNodeSpec("stats", 389, "Returns a breakdown of this node's memory usage",
		"nondeterministic_output", "request_policy:all_shards", "response_policy:special")
)

func memoryNodeSpec(name string, number uint16, summary string, tips ...string) command.Spec {
	flags := command.Flag(0)
	if slices.Contains(tips, "nondeterministic_output") {
		flags = command.Nondeterministic
	}
	return command.Spec{
		Flags: flags,
		Name:  name, Number: number, Group: command.GroupServer, Since: "4.0.0",
		Summary: summary, Complexity: "Depends on the amount of memory in use", Arity: 2,
		Tips: tips, Route: command.RouteLocal,
	}
}
