package cluster

import (
	"context"
	"errors"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
)

// Backups adapts a Cluster to the archiver.Cluster interface. The messages of continuous backup use the control
// transport, because the peer connections are subject to the output gate that a round holds.
type Backups struct{ *Cluster }

// Leads reports whether this node leads the catalog.
func (b Backups) Leads() bool { return b.store.raftStatus().IsLeader }

// Origin returns the ID that the cluster had when it was created, and how often it has been recovered since.
func (b Backups) Origin() (id string, recoveries int) {
	id, r := b.store.origin()
	return id, r.Count
}

// Send calls the handler of another member.
func (b Backups) Send(ctx context.Context, to *topology.Member, request []byte) ([]byte, error) {
	return b.net.transport.Request(ctx, b.net.actorAddr(to), kindBackup, request)
}

// Register sets the handler for the requests that this node receives. It must be called before Cluster.Run, which puts
// the handler into effect.
func (b Backups) Register(handler func(context.Context, []byte) ([]byte, error)) {
	b.backupHandler = handler
}

func (b Backups) handleRequest(ctx context.Context, _ transport.From, payload []byte) ([]byte, error) {
	if b.self.serving.Load() == nil || b.backupHandler == nil {
		return nil, errors.New("the node is starting")
	}
	return b.backupHandler(ctx, payload)
}
