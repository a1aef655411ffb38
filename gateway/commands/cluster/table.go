package cluster

import (
	"slices"

	"github.com/troupedb/troupe/gateway/backup/archiver"
	"github.com/troupedb/troupe/gateway/backup/standby"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/diagnostics"
	"github.com/troupedb/troupe/gateway/redisync/downstream"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/session"
)

// Commands returns the commands that this package implements.
func Commands(
	settings *config.Store, importer *upstream.Importer, exporter *downstream.Exporter, backups *archiver.Service,
	standby *standby.Service, collector *diagnostics.Collector,
) []session.Command {
	h := &handlers{
		settings: settings, importer: importer, exporter: exporter, backups: backups, standby: standby,
		diagnostics: collector,
	}
	return slices.Concat(h.clusterCommands(), h.troupeCommands(), []session.Command{
		{Spec: &failoverSpec, Run: failover},
		{Spec: &roleSpec, Run: h.role},
		{Spec: &sentinelSpec, Run: h.sentinel},
		{Spec: &waitSpec, Run: h.wait},
		{Spec: &waitAOFSpec, Run: waitAOF},
	})
}

// handlers holds the dependencies of the commands.
type handlers struct {
	settings    *config.Store
	importer    *upstream.Importer
	exporter    *downstream.Exporter
	backups     *archiver.Service
	standby     *standby.Service
	diagnostics *diagnostics.Collector
}
