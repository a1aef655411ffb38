// Package audit records destructive and administrative actions: flushes, changes to settings, users, functions and
// membership, imports, and failed logins. docs/operating/security.md describes the log for operators.
//
// Each node has one Log, which records the actions of the node's own clients, including those of the console. The
// entries come from these sources:
//
//   - Package commands records the administrative commands in its table auditedCommands.
//   - A FlushRecorder records FLUSHALL, FLUSHDB, SWAPDB, FUNCTION FLUSH and FUNCTION DELETE.
//   - Log.FailedLogin and Log.MembersChanged are called by the node.
//   - Any other component may call Log.Record.
//
// None of them waits for the disk. They add entries to a bounded queue, which one goroutine writes out, so a crash can
// lose the entries of its last moment.
package audit
