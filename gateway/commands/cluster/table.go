package cluster

import (
	"slices"

	"github.com/troupedb/troupe/gateway/session"
)

// Commands lists the commands that this package implements.
var Commands = slices.Concat(clusterCommands, troupeCommands, []session.Command{
	{Spec: &failoverSpec, Run: failover},
	{Spec: &roleSpec, Run: role},
	{Spec: &sentinelSpec, Run: sentinel},
	{Spec: &waitSpec, Run: wait},
	{Spec: &waitAOFSpec, Run: waitAOF},
})

// Programs lists the saga programs through which the commands access shards.
var Programs = slices.Concat(clusterPrograms, troupePrograms)
