package programs

import "github.com/troupedb/troupe/coordinator/saga"

var zsetCommands = []saga.Command{
	{Spec: &bzmpopSpec, Run: bzmpop},
	{Spec: &bzpopmaxSpec, Run: bzpopmax},
	{Spec: &bzpopminSpec, Run: bzpopmin},
	{Spec: &zdiffSpec, Run: zdiff, Shares: always},
	{Spec: &zdiffstoreSpec, Run: zdiffstore},
	{Spec: &zinterSpec, Run: zinter, Shares: always},
	{Spec: &zintercardSpec, Run: zintercard, Shares: always},
	{Spec: &zinterstoreSpec, Run: zinterstore},
	{Spec: &zmpopSpec, Run: zmpop},
	{Spec: &zrangestoreSpec, Run: zrangestore},
	{Spec: &zunionSpec, Run: zunion, Shares: always},
	{Spec: &zunionstoreSpec, Run: zunionstore},
}
