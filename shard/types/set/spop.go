package set

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sample"
)

var spopSpec = command.Spec{
	Name:       "spop",
	Number:     205,
	Group:      command.GroupSet,
	Since:      "1.0.0",
	Summary:    "Removes and returns random members of a set",
	Complexity: "O(1) without a count; otherwise O(N), where N is the count",
	Arity:      -2,
	Flags:      command.Write | command.Fast | command.Nondeterministic,
	ACL:        command.CatSet,
	Keys:       command.Key1(command.RW | command.Access | command.Delete),
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "count", Type: command.ArgInteger, Since: "3.2.0", Optional: true},
	},
	History: []command.Change{
		{Since: "3.2.0", Description: "Adds the `count` argument."},
	},
}

// errNotPositive is the reply to a count that is negative or not a number.
const errNotPositive reply.Error = "ERR value is out of range, must be positive"

// rebuildFactor decides how SPOP removes many members. If at least rebuildFactor times as many members are popped as
// remain, rebuilding the set from the remaining members is cheaper than removing the popped ones individually.
const rebuildFactor = 5

func spop(c *engine.Ctx) {
	if len(c.Args) > 2 {
		spopCount(c)
		return
	}
	s, ok := find(c)
	if !ok {
		return
	}
	if !s.Exists() {
		c.Out.Null()
		return
	}
	s.popRandom(c)
	c.Changed(engine.NotifySet, "spop")
	if s.Len() == 0 {
		c.DeleteEmpty()
	}
}

func spopCount(c *engine.Ctx) {
	if len(c.Args) > 3 {
		c.Out.Error(reply.ErrSyntax)
		return
	}
	n, ok := num.ParseInt(c.Args[2])
	if !ok || n < 0 {
		c.Out.Error(errNotPositive)
		return
	}
	s, ok := find(c)
	if !ok {
		return
	}
	if !s.Exists() || n == 0 {
		c.Out.Set(0)
		return
	}
	size := int64(s.Len())
	if c.ExceedsChangeBudget(int(min(n, size))) {
		return
	}
	// The members are chosen at random, so their average size predicts the reply.
	if c.ExceedsReplyRoom(s.ref) && !c.MayReturn(int(c.KS.MemBytes(s.ref)/size*min(n, size))) {
		return
	}
	c.Changed(engine.NotifySet, "spop")
	switch {
	case n >= size:
		c.Out.Set(int(size))
		writeAll(c, &s)
		c.DeleteEmpty()
	case (size-n)*rebuildFactor > n:
		c.Out.Set(int(n))
		for range n {
			s.popRandom(c)
		}
	default:
		s.popByRebuilding(c, int(n))
	}
}

// popRandom replies with a random member and removes it.
func (s *Set) popRandom(c *engine.Ctx) {
	member := s.Random(c.Rand)
	c.Out.Bulk(member)
	s.Remove(member)
}

// popByRebuilding replies with n random members and replaces the key's value with a new set of the remaining ones. As
// in Redis, the new set may be a listpack even if the old one was a table.
func (s *Set) popByRebuilding(c *engine.Ctx, n int) {
	c.Out.Set(n)
	rest := At(c.KS, &c.Key, 0)
	if s.ints == nil {
		rest.startPack()
	}
	chooser := sample.Choose(c.Rand, n, s.Len())
	s.Each(func(member []byte) bool {
		if chooser.Select() {
			c.Out.Bulk(member)
		} else {
			rest.add(c.Cfg, member)
		}
		return true
	})
	rest.put(s.ref, c.KS.Expiry(s.ref))
}
