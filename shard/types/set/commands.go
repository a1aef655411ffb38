package set

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &diffSpec, Run: diff},
	{Spec: &extendSpec, Run: extend},
	{Spec: &smallMembersSpec, Run: smallMembers},
	{Spec: &interSpec, Run: inter},
	{Spec: &saddSpec, Run: sadd},
	{Spec: &scardSpec, Run: scard},
	{Spec: &sismemberSpec, Run: sismember},
	{Spec: &smembersSpec, Run: smembers},
	{Spec: &smismemberSpec, Run: smismember},
	{Spec: &spopSpec, Run: spop},
	{Spec: &srandmemberSpec, Run: srandmember},
	{Spec: &sremSpec, Run: srem},
	{Spec: &sscanSpec, Run: sscan},
	{Spec: &storeSpec, Run: store},
}

// find returns the key's set. If the key holds another type, it writes the error.
func find(c *engine.Ctx) (s Set, ok bool) {
	r, ok := c.FindKind(keyspace.Set)
	if !ok {
		return s, false
	}
	return At(c.KS, &c.Key, r), true
}
