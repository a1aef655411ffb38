package server

import (
	"context"
	"log/slog"

	"github.com/troupedb/troupe/gateway/backup/standby"
	"github.com/troupedb/troupe/gateway/commands/cluster"
	"github.com/troupedb/troupe/gateway/commands/info"
)

// newStandby creates the node's part in following a backup archive.
func (n *Node) newStandby(cfg *Config, log *slog.Logger) *standby.Service {
	srv := n.Server
	return standby.New(standby.Options{
		Clock: srv.Clock, Logger: log, Topology: srv.Topology, Scripts: srv.Scripts, Log: srv.Log, Peers: n.peers,
		Admission: srv.Admission, Lease: srv.Lease, Membership: &n.membership, State: n.UpstreamState,
		MemoryBytes: info.MachineBytes(), OpenStore: cfg.OpenStore, TempFile: n.snapshots.TempFile,
		CallProgram: srv.CallProgram, Backups: n.Archiver, OwnState: n.archivedState,
		ChangeKeyPattern: func(ctx context.Context, pattern string, add bool) error {
			return cluster.ChangeKeyPattern(ctx, srv, pattern, add)
		},
	})
}
