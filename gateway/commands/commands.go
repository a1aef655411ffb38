package commands

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/cluster/lifecycle"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/backup/archiver"
	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/backup/standby"
	"github.com/troupedb/troupe/gateway/commands/aclcmd"
	"github.com/troupedb/troupe/gateway/commands/cluster"
	"github.com/troupedb/troupe/gateway/commands/configcmd"
	"github.com/troupedb/troupe/gateway/commands/connection"
	"github.com/troupedb/troupe/gateway/commands/cursors"
	"github.com/troupedb/troupe/gateway/commands/debug"
	"github.com/troupedb/troupe/gateway/commands/info"
	"github.com/troupedb/troupe/gateway/commands/persistence"
	"github.com/troupedb/troupe/gateway/commands/scripting"
	"github.com/troupedb/troupe/gateway/node/audit"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/diagnostics"
	"github.com/troupedb/troupe/gateway/node/users"
	"github.com/troupedb/troupe/gateway/pubsub"
	"github.com/troupedb/troupe/gateway/redisync/downstream"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/tracking"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/feed"
)

// Deps holds the components that commands act on. Components that sessions also use are not listed here, because
// handlers reach them through session.Server.
type Deps struct {
	Settings    *config.Store
	Users       users.Store
	Info        *info.Reporter
	Saver       *snapshot.Saver
	Shutdown    *lifecycle.Shutdown
	Hub         *pubsub.Hub
	Tracker     *tracking.Tracker
	Feed        *feed.Feed // carries commands other than key changes to downstream servers
	Exporter    *downstream.Exporter
	Importer    *upstream.Importer
	Audit       *audit.Log
	Flushes     *audit.FlushRecorder
	Archiver    *archiver.Service
	Standby     *standby.Service
	Diagnostics *diagnostics.Collector
}

// Register installs a handler in srv for each command in Specs. The handlers use the components in d.
func Register(srv *session.Server, d Deps) {
	srv.Register(d.commands())
	srv.RedirectAddress = cluster.RedirectAddress(d.Settings)
	srv.RegisterPrograms(d.programs())
	auditCommands(srv, d.Audit)
}

// Specs returns the specs of all commands that Register provides. They are separate from the handlers because the
// command table must exist before any of the components in Deps can.
func Specs() []*command.Spec {
	var unbound Deps
	specs := session.Specs(unbound.commands())
	for _, p := range unbound.programs() {
		specs = append(specs, p.Spec)
	}
	return specs
}

func (d *Deps) commands() []session.Command {
	return slices.Concat(
		aclcmd.Commands(d.Settings, d.Users),
		cluster.Commands(d.Settings, d.Importer, d.Exporter, d.Archiver, d.Standby, d.Diagnostics),
		configcmd.Commands(d.Settings, d.Users, d.Info, d.Archiver),
		connection.Commands,
		cursors.Commands,
		debug.Commands,
		info.Commands(d.Info),
		persistence.Commands(d.Saver, d.Shutdown),
		scripting.Commands,
		scripting.RemovalCommands(d.Flushes),
		pubsub.Commands(d.Hub, d.Feed),
		tracking.Commands(d.Tracker),
		downstream.Commands(d.Exporter),
		upstream.Commands(d.Importer),
	)
}

// programs returns the saga programs of all subpackages. The Local field of their call must be a *session.Session.
func (d *Deps) programs() []saga.Command {
	return slices.Concat(
		cluster.Programs, debug.Programs, info.Programs(d.Info), scripting.Programs,
	)
}
