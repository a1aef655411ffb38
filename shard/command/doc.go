// Package command implements the command table. Each command has one declarative Spec, from which everything that can
// be known without running the command is derived: arity and subcommand errors, key positions, the replies to COMMAND,
// ACL categories, whether MULTI and scripts allow it, and the route by which the gateway dispatches it.
//
// Specs are declared next to their handlers and collected in explicit lists. NewTable merges the lists, rejects
// inconsistent specs, and assigns each command a dense ID, so that every layer can keep its handlers in a slice. The
// package does no I/O, and a Table is immutable and safe for concurrent use.
package command
