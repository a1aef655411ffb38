// Package suggest builds the shell commands that Troupe suggests to people, so that they work when they are pasted.
//
// A message names a command in backquotes and without connection options, such as `troupe cluster status`. Wherever
// text leaves the program (the log, error replies, health findings, the console and the command line),
// Target.Complete adds the options that reach the right node. Values that only the reader knows are upper-case
// placeholders, such as NODE. TestSuggestedCommands in cmd/troupe finds every such command in the source and runs it.
package suggest
