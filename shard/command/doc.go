// Package command implements the command table. Each command has one declarative Spec, which determines everything that
// can be known without running the command: arity and subcommand errors, key positions, the replies to COMMAND, ACL
// categories, whether the command is allowed in MULTI and in scripts, and how the gateway routes it.
//
// Specs are declared next to their handlers and collected in explicit lists. NewTable merges the lists, rejects
// inconsistent specs, and assigns each command a dense ID, so that every layer can keep its handlers in a slice. The
// package does no I/O, and a Table is immutable and safe for concurrent use.
package command
