package set

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
)

// Names of the steps (internal single-key commands) behind the multi-key set commands.
const (
	// SmallMembersStep takes a key and a limit. It replies with the set's members, or with their count if that exceeds
	// the limit.
	SmallMembersStep = "~ssmallmembers"
	// InterStep takes a key and a Members array, and replies with the given members that are in the set.
	InterStep = "~sinter"
	// DiffStep takes a key and a Members array, and replies with the given members that are not in the set.
	DiffStep = "~sdiff"
	// StoreStep takes a key, a Members array and an event name. It replaces the key's value with a set of those members
	// and replies with the set's size.
	StoreStep = "~sstore"
	// ExtendStep takes a key and a Members array. It adds the members to the set that StoreStep created earlier in the
	// same transaction, and replies with the new size.
	ExtendStep = "~sextend"
)

var interSpec = command.Spec{
	Name:   InterStep,
	Number: 301,
	Arity:  3,
	Flags:  command.ReadOnly | command.Internal,
	Keys:   command.Key1(command.RO | command.Access),
	Route:  command.RouteSingle,
}

var smallMembersSpec = command.Spec{
	Name:   SmallMembersStep,
	Number: 412,
	Arity:  3,
	Flags:  command.ReadOnly | command.Internal,
	Keys:   command.Key1(command.RO | command.Access),
	Route:  command.RouteSingle,
}

var diffSpec = command.Spec{
	Name:   DiffStep,
	Number: 298,
	Arity:  3,
	Flags:  command.ReadOnly | command.Internal,
	Keys:   command.Key1(command.RO | command.Access),
	Route:  command.RouteSingle,
}

var storeSpec = command.Spec{
	Name:   StoreStep,
	Number: 304,
	Arity:  4,
	Flags:  command.Write | command.DenyOOM | command.Internal,
	Keys:   command.Key1(command.OW | command.Update),
	Route:  command.RouteSingle,
}

var extendSpec = command.Spec{
	Name:   ExtendStep,
	Number: 460,
	Arity:  3,
	Flags:  command.Write | command.DenyOOM | command.Internal,
	Keys:   command.Key1(command.RW | command.Insert),
	Route:  command.RouteSingle,
}

func smallMembers(c *engine.Ctx) {
	s, ok := find(c)
	if !ok {
		return
	}
	if limit, _ := num.ParseInt(c.Args[2]); int64(s.Len()) > limit { // generated internally, so always valid
		c.Out.Int(int64(s.Len()))
		return
	}
	c.Out.Array(s.Len())
	writeAll(c, &s)
}

func inter(c *engine.Ctx) { filter(c, true) }

func diff(c *engine.Ctx) { filter(c, false) }

// filter replies with a subset of the members in argument 2. If keepPresent is true, it keeps the members that are in
// the key's set. Otherwise it keeps the members that are not.
func filter(c *engine.Ctx, keepPresent bool) {
	s, ok := find(c)
	if !ok {
		return
	}
	members := Members(c.Args[2]).Parse()
	found := NewBuilder(c.Out.Buf, members.Remaining)
	for members.Remaining > 0 {
		member, encoded := members.Next()
		if s.Has(member) == keepPresent {
			found.Add(encoded)
		}
	}
	c.Out.Buf = found.End('*')
}

func store(c *engine.Ctx) {
	r := c.Find()
	members := Members(c.Args[2]).Parse()
	if members.Remaining == 0 {
		if r != 0 {
			c.KS.Remove(&c.Key, r)
			c.Changed(engine.NotifyGeneric, "del")
		}
		c.Out.Int(0)
		return
	}
	// Build a new set, which put then stores in place of the key's current value.
	s := At(c.KS, &c.Key, 0)
	s.addAll(c, members)
	s.put(r, 0)
	c.Changed(engine.NotifySet, string(c.Args[3]))
	c.Out.Int(int64(s.Len()))
}

func extend(c *engine.Ctx) {
	s := At(c.KS, &c.Key, c.KS.Peek(&c.Key))
	s.addAll(c, Members(c.Args[2]).Parse())
	s.store()
	c.Changed(0, "") // marks the key as changed without emitting another event
	c.Out.Int(int64(s.Len()))
}

// addAll adds members. It must be followed by store or put.
func (s *Set) addAll(c *engine.Ctx, members Reader) {
	for members.Remaining > 0 {
		member, _ := members.Next()
		s.add(c.Cfg, member)
	}
}
