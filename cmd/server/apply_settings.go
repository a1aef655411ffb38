package server

import (
	"log/slog"
	"time"

	"github.com/troupedb/troupe/coordinator/cluster/lifecycle"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// syncPolicies maps the values of appendfsync to sync policies.
var syncPolicies = map[string]persist.Policy{
	"everysec": persist.EverySecond, "always": persist.Always, "no": persist.Never,
}

// applySettings puts a complete set of settings into effect. level is nil if the log level cannot be changed.
func (n *Node) applySettings(s *config.Snapshot, level *slog.LevelVar) {
	srv := n.Server
	if level != nil {
		level.Set(s.Level)
	}
	for _, setting := range s.Ineffective {
		n.log.Warn("setting has no effect", "name", setting.Name, "reason", setting.NoEffectReason)
	}
	n.Coordinator.Env.Shards.Search.Settings.Store(s.Search)
	n.saver.ApplySettings(s.Persistence)
	n.Archiver.ApplySettings(s.Backup)
	log := s.Persistence.Log
	n.storage.ApplySettings(&lifecycle.LogSettings{
		Policy: syncPolicies[log.Sync], GrowthPercent: log.GrowthPercent, MinBytes: log.MinBytes,
	})
	s.Limits.DiskFull = n.storage.Full()
	users, changed := n.loadUsers(s.Users)
	s.Limits.Users = users
	if old := srv.Admission.Limits(); old != nil {
		s.Limits.FullShards, s.Limits.FullDisks = old.FullShards, old.FullDisks
	}
	srv.Admission.SetLimits(s.Limits)
	if changed {
		srv.UsersChanged()
	}
	srv.Shards.SetConfig(s.Engine)
	srv.Shards.Memory.SetLimit(s.Engine.MaxMemory)
	srv.Shards.Memory.SetLatencyHook(nil)
	if threshold, l := s.Limits.Slow.SpikeMillis, &srv.Metrics.Latency; threshold > 0 {
		srv.Shards.Memory.SetLatencyHook(func(total, longest time.Duration) {
			l.Record(stats.EvictionCycleEvent, total, threshold)
			l.Record(stats.EvictionDelEvent, longest, threshold)
		})
	}
	srv.EvictClients()
	n.memoryReporter.Broadcast(false)
}

// applyUpstream puts a change of the cluster's import or standby into effect.
func (n *Node) applyUpstream(before, after upstreamstate.Record) {
	n.Settings.SetUpstream(after.Upstream, after.Superseded)
	if after.Superseded || after.Upstream != nil && (before.Upstream == nil || after.Upstream.IsLoading()) {
		n.Server.UnblockForImport()
	}
	n.upstream.Changed(after)
	n.Standby.Changed()
}

// loadUsers parses the stored users and reports whether they differ from the current ones.
func (n *Node) loadUsers(stored acl.Stored) (users *acl.Users, changed bool) {
	if l := n.Server.Admission.Limits(); l != nil && l.Users.Stored == stored {
		return l.Users, false
	}
	users, err := acl.Read(n.Server.Table, stored)
	if err != nil {
		n.log.Error("cannot parse some ACL users; they are denied all commands on this node", "error", err)
	}
	return users, true
}
