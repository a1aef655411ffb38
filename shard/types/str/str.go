package str

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &appendSpec, Run: appendTo},
	{Spec: &decrSpec, Run: decr},
	{Spec: &decrbySpec, Run: decrby},
	{Spec: &delexSpec, Run: delex},
	{Spec: &delifeqSpec, Run: delifeq},
	{Spec: &digestSpec, Run: digest},
	{Spec: &getSpec, Run: get},
	{Spec: &getdelSpec, Run: getdel},
	{Spec: &getexSpec, Run: getex},
	{Spec: &getrangeSpec, Run: getrange},
	{Spec: &getsetSpec, Run: getset},
	{Spec: &incrSpec, Run: incr},
	{Spec: &incrbySpec, Run: incrby},
	{Spec: &incrbyfloatSpec, Run: incrbyfloat},
	{Spec: &increxSpec, Run: increx},
	{Spec: &psetexSpec, Run: psetex},
	{Spec: &setSpec, Run: set},
	{Spec: &setexSpec, Run: setex},
	{Spec: &setnxSpec, Run: setnx},
	{Spec: &setrangeSpec, Run: setrange},
	{Spec: &strlenSpec, Run: strlen},
	{Spec: &substrSpec, Run: getrange},

	{Spec: &plainGetSpec, Run: plainGet},
	{Spec: &plainSetSpec, Run: plainSet},
	{Spec: &setExpiringSpec, Run: setExpiring},
	{Spec: &setRawStringSpec, Run: setRawString},
	{Spec: &getStringSpec, Run: getString},
}

// maxIntText is the length of the longest canonical integer.
const maxIntText = 20

// Put stores val at the key, using the integer encoding if val is a canonical integer. r is the key's current record,
// or 0. An expiry of 0 means none.
func Put(c *engine.Ctx, r data.Ref, val []byte, expiry int64) {
	if len(val) <= maxIntText {
		if n, ok := num.ParseInt(val); ok {
			putInt(c, r, n, expiry)
			return
		}
	}
	if c.KS.AdoptString(&c.Key, r, val, expiry) {
		return
	}
	copy(c.KS.PutString(&c.Key, r, keyspace.Raw, len(val), expiry), val)
}

func putInt(c *engine.Ctx, r data.Ref, n, expiry int64) {
	c.KS.PutInt(&c.Key, r, n, expiry)
}
