// Package suggest builds the shell commands that Troupe suggests to operators, so that the commands work when pasted
// into a shell.
//
// A message names a command in backquotes and without connection options, such as `troupe cluster status`. Wherever
// text leaves the program (the log, error replies, health findings, the console and the CLI), Target.Complete adds the
// options for connecting to the right node. Values that the operator must supply are upper-case placeholders, such as
// NODE. TestSuggestedCommands in cmd/troupe finds every such command in the source and runs it.
package suggest
