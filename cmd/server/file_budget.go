package server

import (
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/gateway/eventloop"
)

// File descriptors are budgeted at startup, and every listener stays within its share. Clients get the remainder, which
// lowers maxclients if necessary. As a result, no number of connections can exhaust the descriptors needed for the disk
// and for peers.

const (
	// nodeFiles is for listeners, snapshots, and connections to Redis servers and webhooks.
	nodeFiles = 32
	// loopFiles is for each event loop's poller and its wake-up descriptor.
	loopFiles = 2
	// diskFiles is for log segments, checkpoints, the catalog, and the logs of other nodes.
	diskFiles = 64
	// expectedPeers is the number of other nodes that descriptors are reserved for. peerFiles is how many each of them
	// needs in addition to its peer connections: for control messages, gossip and replication, in both directions.
	expectedPeers = 16
	peerFiles     = 8
	// The console and TLS handshakes each get 1/listenerFileDivisor of the process's limit, within these bounds.
	listenerFileDivisor   = 16
	minListenerConns      = 8
	maxConsoleConnections = 512
)

// fileBudget is the number of file descriptors for each use other than clients.
type fileBudget struct {
	node       int // the disk, other nodes, event loops and listeners
	console    int // connections to the console's port
	handshakes int // client connections in their TLS handshake
}

// planFileBudget returns the node's file descriptor budget. The listeners must already be open.
func (g *Gateway) planFileBudget(cfg *Config, loops int) fileBudget {
	b := fileBudget{node: nodeFiles + loops*loopFiles}
	if g.storage.dir != "" {
		b.node += diskFiles
	}
	if cfg.Cluster != nil { // each event loop has an outbound and an inbound connection per peer
		b.node += expectedPeers * (2*loops + peerFiles)
		b.node += 3 * nodeauth.MaxPending() // unauthenticated connections to the gossip, actor and peer ports
	}
	share := max(openFileLimit(0)/listenerFileDivisor, minListenerConns)
	if cfg.Console.Port != 0 {
		b.console = int(min(share, maxConsoleConnections))
	}
	if g.listeners.UsesTLS() {
		b.handshakes = int(min(share, eventloop.MaxHandshakes))
	}
	return b
}

// reserved returns the number of descriptors that are not available to clients. It allows for up to half of the
// console's connections running a command, each of which opens a connection to the node.
func (b fileBudget) reserved() int64 { return int64(b.node + b.console + b.console/2 + b.handshakes) }
