// Package commands assembles the table of the commands that operate on a connection, a node or the cluster instead of
// on keys. Its subpackages implement them.
//
// Each command has a spec and a handler, which the Commands table of its package pairs up. If the handlers need more
// than their session, Commands is a function that receives those components; see Deps. A command that concerns the
// whole cluster does the local work itself and queries the other nodes, which run the command's ForPeer handler.
// Commands that read shards do so through the saga programs in their package's Programs.
package commands
