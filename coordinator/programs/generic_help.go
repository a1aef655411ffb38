package programs

import "github.com/troupedb/troupe/coordinator/saga"

// The help texts follow Redis's, because clients display them to users.

func objectHelp(t *saga.Tx) {
	writeHelp(t, []string{
		"OBJECT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
		"ENCODING <key>",
		"    Return the kind of internal representation used in order to store the value",
		"    associated with a <key>.",
		"FREQ <key>",
		"    Return the access frequency index of the <key>. The returned integer is",
		"    proportional to the logarithm of the recent access frequency of the key.",
		"IDLETIME <key>",
		"    Return the idle time of the <key>, that is the approximated number of",
		"    seconds elapsed since the last access to the key.",
		"REFCOUNT <key>",
		"    Return the number of references of the value associated with the specified",
		"    <key>.",
		"HELP",
		"    Print this help.",
	})
}

func memoryHelp(t *saga.Tx) {
	writeHelp(t, []string{
		"MEMORY <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
		"DOCTOR",
		"    Report memory problems on this node.",
		"MALLOC-STATS",
		"    Return allocator statistics.",
		"PURGE",
		"    Release unused memory to the operating system on all nodes.",
		"STATS",
		"    Return a breakdown of this node's memory usage.",
		"USAGE <key> [SAMPLES <count>]",
		"    Return memory in bytes used by <key> and its value. Nothing is sampled:",
		"    the size of every value is tracked.",
		"HELP",
		"    Prints this help.",
	})
}

func writeHelp(t *saga.Tx, lines []string) {
	t.Out.Array(len(lines))
	for _, line := range lines {
		t.Out.Simple(line)
	}
}
