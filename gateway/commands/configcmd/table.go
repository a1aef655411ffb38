package configcmd

import (
	"github.com/troupedb/troupe/gateway/backup/archiver"
	"github.com/troupedb/troupe/gateway/commands/info"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/users"
	"github.com/troupedb/troupe/gateway/session"
)

// Commands returns the commands that this package implements.
func Commands(
	settings *config.Store, store users.Store, reporter *info.Reporter, backups *archiver.Service,
) []session.Command {
	h := &handlers{settings: settings, users: store, info: reporter, backups: backups}
	return []session.Command{
		{Spec: &configSpec},
		{Spec: &configGetSpec, Run: h.configGet},
		{Spec: &configHelpSpec, Run: configHelp},
		{Spec: &configResetstatSpec, Run: h.configResetstat, ForPeer: h.configResetstatForPeer},
		{Spec: &configRewriteSpec, Run: h.configRewrite},
		{Spec: &configSetSpec, Run: h.configSet, ForPeer: h.configSetForPeer},
		{Spec: &searchConfigSpec, Run: h.searchConfig, ForPeer: h.configSetForPeer},
		{Spec: &TroupeUnsetSpec, Run: h.troupeUnset, ForPeer: h.troupeUnsetForPeer},
	}
}

// handlers holds the dependencies of the commands.
type handlers struct {
	settings *config.Store
	users    users.Store
	info     *info.Reporter
	backups  *archiver.Service
}
