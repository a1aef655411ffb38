package server

import (
	"cmp"
	"log/slog"

	"github.com/troupedb/troupe/gateway/backup/archiver"
	"github.com/troupedb/troupe/gateway/node/audit"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// newArchiver creates the node's part in continuous backup.
func (n *Node) newArchiver(cfg *Config) *archiver.Service {
	return archiver.New(archiver.Options{
		System: n.Coordinator.System, Clock: cfg.Clock, Logger: cmp.Or(n.log, slog.Default()),
		Shards: n.Coordinator.Shards, Log: n.storage.Log(), ClusterName: cfg.Cluster.Cluster, OpenStore: cfg.OpenStore,
		Fenced: n.Server.Lease.Fenced, CommandCount: n.CommandCount, State: n.archivedState,
		Upstream: n.UpstreamState, Loading: n.loadingImport,
	})
}

func (n *Node) flushRecorder() *audit.FlushRecorder {
	return &audit.FlushRecorder{
		Log: n.audit, Backups: n.Archiver, Target: n.Target, Loading: n.loadingImport,
		URL: func() string { return n.Archiver.Status().URL },
	}
}

// loadingImport reports whether an import or a standby has loaded only some of its keys.
func (n *Node) loadingImport() bool { return n.Server.Admission.Limits().Upstream.IsLoading() }

// archivedState returns what a restore point holds besides the keys.
func (n *Node) archivedState() *archive.State {
	state := &archive.State{
		Settings:    n.Settings.Archivable(),
		KeyPatterns: []byte(n.Coordinator.Shards.Topology.Load().KeyPatterns().Encode()),
	}
	for _, library := range n.Server.Scripts.Functions().Libraries {
		state.Functions = append(state.Functions, []byte(library.Code))
	}
	for _, user := range n.Server.Admission.Limits().Users.All() {
		state.Users = append(state.Users, []byte(user.Line()))
	}
	return state
}
