// Package session handles the protocol side of client connections. A Server holds the state that all clients of a node
// share, and a Session represents one client. A Session consists of the following parts:
//
//   - input parses commands and reads their large arguments.
//   - dispatch runs local commands, and passes commands that need shards to the session's router.Router.
//   - Replies keeps the replies in command order.
//   - transaction holds the state of MULTI and WATCH.
//   - blockedCommand holds the state of a blocked command.
//
// A session runs only on its connection's event loop. A command for an idle shard runs there inline, holding the
// shard's mailbox lock, and writes its reply directly to the connection's output. A command that must wait copies its
// arguments, and its reply returns to the event loop as a posted function.
package session
