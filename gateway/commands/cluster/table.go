package cluster

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/admin/diagnostics"
	"github.com/troupedb/troupe/gateway/archiver"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/redisync/downstream"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/standby"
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

// Programs returns the saga programs through which the commands access shards.
func Programs(settings *config.Store, backups *archiver.Service, standby *standby.Service) []saga.Command {
	h := &handlers{settings: settings, backups: backups, standby: standby}
	return slices.Concat(clusterPrograms, []saga.Command{{Spec: &isolatedStatusSpec, Run: h.isolatedStatus}})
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
