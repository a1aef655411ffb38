package stream

import "github.com/troupedb/troupe/shard/engine"

// Commands lists the single-key stream commands and the steps behind the multi-key ones.
var Commands = []engine.Command{
	{Spec: &xackSpec, Run: xack},
	{Spec: &xackdelSpec, Run: xackdel},
	{Spec: &xaddSpec, Run: xadd},
	{Spec: &xautoclaimSpec, Run: xautoclaim},
	{Spec: &xcfgsetSpec, Run: xcfgset},
	{Spec: &xclaimSpec, Run: xclaim},
	{Spec: &xdelSpec, Run: xdel},
	{Spec: &xdelexSpec, Run: xdelex},
	{Spec: &xgroupSpec},
	{Spec: &xgroupCreateSpec, Run: xgroupCreate},
	{Spec: &xgroupCreateconsumerSpec, Run: xgroupCreateconsumer},
	{Spec: &xgroupDelconsumerSpec, Run: xgroupDelconsumer},
	{Spec: &xgroupDestroySpec, Run: xgroupDestroy},
	{Spec: &xgroupSetidSpec, Run: xgroupSetid},
	{Spec: &xidmprecordSpec, Run: xidmprecord},
	{Spec: &xinfoSpec},
	{Spec: &xinfoConsumersSpec, Run: xinfoConsumers},
	{Spec: &xinfoGroupsSpec, Run: xinfoGroups},
	{Spec: &xinfoStreamSpec, Run: xinfoStream},
	{Spec: &xlenSpec, Run: xlen},
	{Spec: &xnackSpec, Run: xnack},
	{Spec: &xpendingSpec, Run: xpending},
	{Spec: &xrangeSpec, Run: xrange},
	{Spec: &xrevrangeSpec, Run: xrevrange},
	{Spec: &xsetidSpec, Run: xsetid},
	{Spec: &xtrimSpec, Run: xtrim},

	{Spec: &checkSpec, Run: check},
	{Spec: &readSpec, Run: read},
	{Spec: &readGroupSpec, Run: readGroup},
	{Spec: &serveSpec, Run: serve},
	{Spec: &probeSpec, Run: probe},
	{Spec: &claimDelaySpec, Run: claimDelay},
}
