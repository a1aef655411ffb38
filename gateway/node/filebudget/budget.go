// Package filebudget divides a process's file descriptors among their uses.
//
// The budget is computed at startup, and every listener stays within its share. Clients get the remainder, and
// maxclients is lowered if necessary. As a result, no number of connections can exhaust the descriptors needed for the
// disk and for peers.
package filebudget

import (
	"fmt"
	"log/slog"

	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/gateway/eventloop"
)

const (
	// nodeFiles is the number of descriptors reserved for listeners, snapshots, and connections to Redis servers and
	// webhooks.
	nodeFiles = 32
	// loopFiles is the number of descriptors per event loop: its poller and its wakeup descriptor.
	loopFiles = 2
	// diskFiles is the number of descriptors reserved for journal segments, checkpoints and the catalog.
	diskFiles = 64
	// Descriptors are reserved for expectedPeers other nodes. In addition to its peer connections, each node needs
	// peerFiles descriptors for control messages, gossip and replication, in both directions.
	expectedPeers = 16
	peerFiles     = 8
	// The console and TLS handshakes each get 1/listenerFileDivisor of the process's limit, within these bounds.
	listenerFileDivisor   = 16
	minListenerConns      = 8
	maxConsoleConnections = 512
)

// Budget is the number of file descriptors for each use other than clients.
type Budget struct {
	node       int // the disk, other nodes, event loops and listeners
	Console    int // connections to the console's port
	Handshakes int // client connections in their TLS handshake
}

// Needs lists the parts of a node that use file descriptors.
type Needs struct {
	Loops                     int // number of event loops
	Disk, Peers, Console, TLS bool
}

// Plan returns the budget for a node.
func Plan(n Needs) Budget {
	b := Budget{node: nodeFiles + n.Loops*loopFiles}
	if n.Disk {
		b.node += diskFiles
	}
	if n.Peers { // each event loop has an outbound and an inbound connection per peer
		b.node += expectedPeers * (2*n.Loops + peerFiles)
		b.node += 3 * nodeauth.MaxPending() // unauthenticated connections to the gossip, actor and peer ports
	}
	share := max(openFileLimit(0)/listenerFileDivisor, minListenerConns)
	if n.Console {
		b.Console = int(min(share, maxConsoleConnections))
	}
	if n.TLS {
		b.Handshakes = int(min(share, eventloop.MaxHandshakes))
	}
	return b
}

// reserved returns the number of descriptors that are not available to clients. A console connection opens a second
// connection to run a command, and the total allows for half of them doing so at once.
func (b Budget) reserved() int64 { return int64(b.node + b.Console + b.Console/2 + b.Handshakes) }

// ClientCapacity returns the number of client connections, up to n, that fit within the open file limit. It first tries
// to raise the limit if necessary.
func (b Budget) ClientCapacity(n int64) int64 {
	return min(n, openFileLimit(n+b.reserved())-b.reserved())
}

// MaxClients returns the number of clients, up to n, that fit within the open file limit. It logs a warning if fewer
// than n fit, and returns an error if none fit.
func (b Budget) MaxClients(n int64, log *slog.Logger) (int64, error) {
	clients := b.ClientCapacity(n)
	if clients < 1 {
		return 0, fmt.Errorf("the open file limit is %d, but the node needs %d plus one per client: raise `ulimit -n`",
			openFileLimit(0), b.reserved())
	}
	if clients < n {
		log.Warn("maxclients reduced to fit the open file limit; raise `ulimit -n`",
			"maxclients", clients, "requested", n, "files", openFileLimit(0), "needed", n+b.reserved())
	}
	return clients, nil
}
