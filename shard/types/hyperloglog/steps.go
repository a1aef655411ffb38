package hyperloglog

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/hll"
	"github.com/troupedb/troupe/shard/engine"
)

// ~pfcount implements PFCOUNT for one key. It is a write, because it caches the count in the sketch, except on a
// standby.
var countStepSpec = command.Spec{
	Name: "~pfcount", Number: 364, Group: command.GroupHyperLogLog, Arity: 2,
	Flags: command.Write | command.Internal,
	Keys:  command.Key1(command.RW | command.Access),
	Route: command.RouteSingle,
}

func count(c *engine.Ctx) {
	c.KS.CountLookups = true // from the client's point of view this is a read
	h, r, ok := find(c)
	if !ok {
		return
	}
	if r == 0 {
		c.Out.Int(0)
		return
	}
	n, fresh := hll.CachedCount(h)
	if !fresh {
		var err error
		if n, err = hll.Count(h); err != nil {
			c.Out.Error(ErrCorrupted)
			return
		}
	}
	if !fresh && !c.Cfg.Standby {
		hll.SetCachedCount(c.KS.EditString(&c.Key, r, hll.CacheFrom, hll.CacheTo), n)
		c.Changed(0, "") // invalidates WATCH without emitting an event
	}
	c.Out.Int(n)
}

// ~pfmerge merges the sketch in argument 2 into the key's sketch. Both have already been validated.
var mergeStepSpec = command.Spec{
	Name: "~pfmerge", Number: 365, Group: command.GroupHyperLogLog, Arity: 3,
	Flags: command.Write | command.DenyOOM | command.Internal,
	Keys:  command.Key1(command.RW | command.Access | command.Insert),
	Route: command.RouteSingle,
}

func merge(c *engine.Ctx) {
	h, r, ok := find(c)
	if !ok {
		return
	}
	if r == 0 {
		h = hll.New()
	}
	e := hll.Edit{Bytes: h, SparseLimit: c.Cfg.HLLSparseMax, Scratch: c.KS.GrowPacked(nil, 2*len(h))}
	if e.Merge(c.Args[2]) != nil {
		c.Out.Error(ErrCorrupted)
		return
	}
	if !e.Copied {
		e.Bytes = append(e.Scratch[:0], e.Bytes...)
	}
	hll.InvalidateCount(e.Bytes)
	put(c, r, e.Bytes)
	c.Changed(engine.NotifyString, "pfadd")
	c.Out.OK()
}
