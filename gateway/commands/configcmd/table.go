package configcmd

import (
	"github.com/troupedb/troupe/gateway/session"
)

// Commands lists the commands that this package implements.
var Commands = []session.Command{
	{Spec: &configSpec},
	{Spec: &configGetSpec, Run: configGet},
	{Spec: &configHelpSpec, Run: configHelp},
	{Spec: &configResetstatSpec, Run: configResetstat, ForPeer: configResetstatForPeer},
	{Spec: &configRewriteSpec, Run: configRewrite},
	{Spec: &configSetSpec, Run: configSet, ForPeer: configSetForPeer},
}
