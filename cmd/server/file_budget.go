package server

import (
	"github.com/troupedb/troupe/actors/auth"
	"github.com/troupedb/troupe/gateway/eventloop"
)

// File descriptors are divided up when the node starts, and every listener keeps to its share. Clients get what is left,
// which lowers maxclients if necessary. So no number of connections can take the files that the disk and peers need.

const (
	// nodeFiles is for listeners, snapshots, and connections to Redis servers and webhooks.
	nodeFiles = 32
	// loopFiles is for each event loop's poller and its wake-up descriptor.
	loopFiles = 2
	// diskFiles is for log segments, checkpoints, the catalog, and the logs of other nodes.
	diskFiles = 64
	// likelyPeers is for how many other nodes files are kept free, and peerFiles is how many each takes beside its
	// streams: for messages, gossip and replication, both ways.
	expectedPeers = 16
	peerFiles     = 8
	// The console and TLS handshakes each get 1/listenerPart of the process's limit, within these bounds.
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

// planFiles returns the budget of a node whose listeners are open.
func (g *Gateway) planFileBudget(cfg *Config, loops int) fileBudget {
	b := fileBudget{node: nodeFiles + loops*loopFiles}
	if g.storage.dir != "" {
		b.node += diskFiles
	}
	if cfg.Cluster != nil { // each event loop has a stream to each other node, and that node's loops to this one
		b.node += expectedPeers * (2*loops + peerFiles)
		b.node += 3 * auth.MaxPending() // unauthenticated connections to the gossip, actor and peer ports
	}
	share := max(openFileLimit(0)/listenerFileDivisor, minListenerConns)
	if cfg.Console.Port != 0 {
		b.console = int(min(share, maxConsoleConnections))
	}
	if g.listeners.TLSPort != 0 || g.listeners.ClusterModeTLS {
		b.handshakes = int(min(share, eventloop.MaxHandshakes))
	}
	return b
}

// reserved returns how many files are not for clients. Up to half of the console's connections run a command, for which
// they open a connection to the node.
func (b fileBudget) reserved() int64 { return int64(b.node + b.console + b.console/2 + b.handshakes) }
