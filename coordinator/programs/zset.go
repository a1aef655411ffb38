package programs

import "github.com/troupedb/troupe/coordinator/saga"

var zsetCommands = []saga.Command{
	{Row: &bzmpopRow, Run: bzmpop},
	{Row: &bzpopmaxRow, Run: bzpopmax},
	{Row: &bzpopminRow, Run: bzpopmin},
	{Row: &zdiffRow, Run: zdiff, Shares: always},
	{Row: &zdiffstoreRow, Run: zdiffstore},
	{Row: &zinterRow, Run: zinter, Shares: always},
	{Row: &zintercardRow, Run: zintercard, Shares: always},
	{Row: &zinterstoreRow, Run: zinterstore},
	{Row: &zmpopRow, Run: zmpop},
	{Row: &zrangestoreRow, Run: zrangestore},
	{Row: &zunionRow, Run: zunion, Shares: always},
	{Row: &zunionstoreRow, Run: zunionstore},
}
