// Package apply applies settings to the components of a running node.
package apply

import (
	"log/slog"
	"time"

	"github.com/troupedb/troupe/coordinator/cluster/lifecycle"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/admission"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/node/memory"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/snapshot"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// Clients applies settings to the clients that are already connected.
type Clients interface {
	// UsersChanged makes the clients follow a change to the ACL users.
	UsersChanged()
	// EvictClients disconnects clients until their memory is within maxmemory-clients.
	EvictClients()
}

// Targets holds the components that settings apply to.
type Targets struct {
	Table     *command.Table
	Shards    *shardtable.Table
	Admission *admission.Controller
	Metrics   *stats.CommandMetrics
	Clients   Clients
	Storage   *lifecycle.Storage
	Saver     *snapshot.Saver
	Upstream  *upstream.Importer
	Memory    *memory.Reporter
	Level     *slog.LevelVar // nil if the log level cannot be changed
	Logger    *slog.Logger
}

// Follow applies the current settings of store, and all later changes, to t.
func Follow(store *config.Store, t Targets) { store.Subscribe((&applier{t}).apply) }

// applier is the subscriber of a config.Store.
type applier struct{ Targets }

// syncPolicies maps the values of appendfsync to sync policies.
var syncPolicies = map[string]persist.Policy{
	"everysec": persist.EverySecond, "always": persist.Always, "no": persist.Never,
}

// apply puts a complete set of settings into effect.
func (a *applier) apply(s *config.Snapshot) {
	if a.Level != nil {
		a.Level.Set(s.Level)
	}
	for _, setting := range s.Ineffective {
		a.Logger.Warn("setting has no effect", "name", setting.Name, "reason", setting.NoEffectReason)
	}
	a.Saver.ApplySettings(s.Persistence)
	log := s.Persistence.Log
	a.Storage.ApplySettings(&lifecycle.LogSettings{
		Policy: syncPolicies[log.Sync], GrowthPercent: log.GrowthPercent, MinBytes: log.MinBytes,
	})
	s.Limits.DiskFull = a.Storage.Full()
	users, changed := a.loadUsers(s.Users)
	s.Limits.Users = users
	if old := a.Admission.Limits(); old != nil {
		s.Limits.FullShards = old.FullShards
	}
	a.Admission.SetLimits(s.Limits)
	if changed {
		a.Clients.UsersChanged()
	}
	a.Shards.SetConfig(s.Engine)
	a.Shards.Memory.SetLimit(s.Engine.MaxMemory)
	a.Shards.Memory.SetLatencyHook(nil)
	if threshold, l := s.Limits.Slow.SpikeMillis, &a.Metrics.Latency; threshold > 0 {
		a.Shards.Memory.SetLatencyHook(func(total, longest time.Duration) {
			l.Record(stats.EvictionCycleEvent, total, threshold)
			l.Record(stats.EvictionDelEvent, longest, threshold)
		})
	}
	a.Upstream.Changed()
	a.Clients.EvictClients()
	a.Memory.Broadcast(false)
}

// loadUsers parses the stored users and reports whether they differ from the current ones.
func (a *applier) loadUsers(stored acl.Stored) (users *acl.Users, changed bool) {
	if l := a.Admission.Limits(); l != nil && l.Users.Stored == stored {
		return l.Users, false
	}
	users, err := acl.Read(a.Table, stored)
	if err != nil {
		a.Logger.Error("cannot parse some ACL users; they are denied all commands on this node", "error", err)
	}
	return users, true
}
