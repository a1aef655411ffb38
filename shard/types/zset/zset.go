package zset

import "github.com/troupedb/troupe/shard/engine"

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &zaddSpec, Run: zadd},
	{Spec: &zcardSpec, Run: zcard},
	{Spec: &zcountSpec, Run: zcount},
	{Spec: &zincrbySpec, Run: zincrby},
	{Spec: &zlexcountSpec, Run: zlexcount},
	{Spec: &zmscoreSpec, Run: zmscore},
	{Spec: &zpopmaxSpec, Run: zpopmax},
	{Spec: &zpopminSpec, Run: zpopmin},
	{Spec: &zrandmemberSpec, Run: zrandmember},
	{Spec: &zrangeSpec, Run: zrange},
	{Spec: &zrangebylexSpec, Run: zrangebylex},
	{Spec: &zrangebyscoreSpec, Run: zrangebyscore},
	{Spec: &zrankSpec, Run: zrank},
	{Spec: &zremSpec, Run: zrem},
	{Spec: &zremrangebylexSpec, Run: zremrangebylex},
	{Spec: &zremrangebyrankSpec, Run: zremrangebyrank},
	{Spec: &zremrangebyscoreSpec, Run: zremrangebyscore},
	{Spec: &zrevrangeSpec, Run: zrevrange},
	{Spec: &zrevrangebylexSpec, Run: zrevrangebylex},
	{Spec: &zrevrangebyscoreSpec, Run: zrevrangebyscore},
	{Spec: &zrevrankSpec, Run: zrevrank},
	{Spec: &zscanSpec, Run: zscan},
	{Spec: &zscoreSpec, Run: zscore},

	{Spec: &entriesSpec, Run: entries},
	{Spec: &smallEntriesSpec, Run: smallEntries},
	{Spec: &scoresSpec, Run: scores},
	{Spec: &storeSpec, Run: store},
	{Spec: &chunkSpec, Run: chunk},
	{Spec: &selectSmallSpec, Run: selectSmall},
	{Spec: &extendSpec, Run: extend},
	{Spec: &popSpec, Run: popOne},
	{Spec: &popManySpec, Run: popMany},
}
