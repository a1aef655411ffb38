package debug

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
)

// Commands lists the commands that this package implements.
var Commands = []session.Command{
	{Spec: &debugSpec, Run: debug, ForPeer: debugForPeer, ClusterWide: debugIsClusterWide},
}

// Programs lists the saga programs that DEBUG uses to access shards.
var Programs = []saga.Command{
	{Spec: &debugDigestSpec, Run: debugDigest, Dynamic: true},
	{Spec: &debugObjectSpec, Run: debugObject, Dynamic: true},
}
