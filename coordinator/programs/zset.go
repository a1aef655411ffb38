package programs

import "github.com/troupedb/troupe/coordinator/saga"

var zsetCommands = []saga.Command{
	{Spec: &bzmpopSpec, Run: bzmpop},
	{Spec: &bzpopmaxSpec, Run: bzpopmax},
	{Spec: &bzpopminSpec, Run: bzpopmin},
	{Spec: &zdiffSpec, Run: zdiff, SharesLocks: alwaysShared},
	{Spec: &zdiffstoreSpec, Run: zdiffstore},
	{Spec: &zinterSpec, Run: zinter, SharesLocks: alwaysShared},
	{Spec: &zintercardSpec, Run: zintercard, SharesLocks: alwaysShared},
	{Spec: &zinterstoreSpec, Run: zinterstore},
	{Spec: &zmpopSpec, Run: zmpop},
	{Spec: &zrangestoreSpec, Run: zrangestore},
	{Spec: &zunionSpec, Run: zunion, SharesLocks: alwaysShared},
	{Spec: &zunionstoreSpec, Run: zunionstore},
}
