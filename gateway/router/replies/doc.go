// Package replies keeps a client's replies in command order while some of its commands run elsewhere, and implements
// CLIENT REPLY.
//
// A command that completes inline writes its reply to Queue.Out. Any other command reserves a position with Queue.Push
// and gets a ticket, which it later passes to Queue.Complete together with its reply. A Queue must be used only on its
// connection's event loop.
package replies
