package hyperloglog

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/hll"
	"github.com/troupedb/troupe/shard/engine"
)

var pfaddSpec = command.Spec{
	Name:       "pfadd",
	Number:     360,
	Group:      command.GroupHyperLogLog,
	Since:      "2.8.9",
	Summary:    "Adds elements to a HyperLogLog",
	Complexity: "O(1) per element",
	Arity:      -2,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatHyperLogLog,
	Keys:       command.Key1(command.RW | command.Insert),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "element", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

func pfadd(c *engine.Ctx) {
	h, r, ok := find(c)
	if !ok {
		return
	}
	changed := false
	if r != 0 && hll.IsDense(h) {
		changed = addInPlace(c, h, r)
	} else if changed, ok = addToCopy(c, h, r); !ok {
		c.Out.Error(ErrCorrupted)
		return
	}
	if !changed {
		c.Out.Int(0)
		return
	}
	c.Changed(engine.NotifyString, "pfadd")
	c.Out.Int(1)
}

// addInPlace adds the elements to a dense sketch, modifying only the affected bytes.
func addInPlace(c *engine.Ctx, h []byte, r data.Ref) (changed bool) {
	for _, element := range c.Args[2:] {
		index, value := hll.RegisterFor(element)
		if hll.Register(h, index) >= value {
			continue
		}
		if !changed {
			if _, fresh := hll.CachedCount(h); fresh {
				h = c.KS.EditString(&c.Key, r, hll.CacheFrom, hll.CacheTo)
				hll.InvalidateCount(h)
				r = c.KS.Peek(&c.Key)
			}
			changed = true
		}
		from, to := hll.RegisterBytes(index)
		h = c.KS.EditString(&c.Key, r, from, to)
		hll.SetRegister(h, index, value)
		r = c.KS.Peek(&c.Key)
	}
	return changed
}

// addToCopy adds the elements to a copy of a sparse sketch, and stores the copy if it changed or the key is new. If the
// sketch is corrupt, nothing changes and ok is false.
func addToCopy(c *engine.Ctx, h []byte, r data.Ref) (changed, ok bool) {
	e := hll.Edit{Bytes: h, SparseLimit: c.Cfg.HLLSparseMax, Scratch: c.KS.GrowPacked(nil, 2*len(h))}
	if r == 0 {
		e.Bytes, e.Copied, changed = hll.New(), true, true
	}
	for _, element := range c.Args[2:] {
		updated, err := e.Set(hll.RegisterFor(element))
		if err != nil {
			return false, false
		}
		changed = changed || updated
	}
	if changed {
		hll.InvalidateCount(e.Bytes)
		put(c, r, e.Bytes)
	}
	return changed, true
}
