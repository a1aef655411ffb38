package engine

import (
	"slices"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
)

// This file publishes the keyspace events that concern the fields of a hash.

// PublishesFields reports whether the keyspace events of hashes name the affected fields.
func (c *Ctx) PublishesFields() bool { return c.Cfg.Notify.publishesFields() }

// FieldsChanged is like Changed for an event about some fields of a hash. fields matters only if PublishesFields.
func (c *Ctx) FieldsChanged(event string, fields [][]byte) {
	c.engine.keyChanged(&c.Key)
	c.KS.MarkModified(&c.Key)
	if c.Cfg.Notify&NotifyHash != 0 {
		c.engine.notify(&c.Key, event, fields...)
	}
}

// fieldExpiryEvents adapts the events for expired fields to the command that finds them, as Redis does. It is set only
// during the lookup.
type fieldExpiryEvents struct {
	omitted string   // see FindHashOmitting
	order   [][]byte // the arguments that give the order of the fields, or nil; see ExpireFields
}

// FindHashOmitting is like FindKind for a hash. If the hash has a single field and the lookup finds it expired, the
// named event, which is "hexpired" or "del", is not published. Some commands of Redis publish only one of the two.
func (c *Ctx) FindHashOmitting(event string) (r data.Ref, ok bool) {
	c.engine.fieldExpiry.omitted = event
	r, ok = c.FindKind(keyspace.Hash)
	c.engine.fieldExpiry.omitted = ""
	return r, ok
}

// ExpireFields calls keyspace.Keyspace.ExpireFields for the command's key. The event lists the fields in the order in
// which the command names them.
func (c *Ctx) ExpireFields(r data.Ref, limit int) (newRef data.Ref, removed int) {
	if c.PublishesFields() {
		c.engine.fieldExpiry.order = c.Args[2:]
		defer func() { c.engine.fieldExpiry.order = nil }()
	}
	return c.KS.ExpireFields(&c.Key, r, limit)
}

// NeedsFieldNames implements keyspace.Events.
func (e *Engine) NeedsFieldNames() bool { return e.cfg != nil && e.cfg.Notify.publishesFields() }

// HashExpired implements keyspace.Events.
func (e *Engine) HashExpired(k *keyspace.Key, fields int, names [][]byte) {
	e.keyExpired(k)
	if fields > 1 || e.fieldExpiry.omitted != "hexpired" {
		e.notifyIfEnabled(k, NotifyHash, "hexpired", names...)
	}
	if fields > 1 || e.fieldExpiry.omitted != "del" {
		e.notifyIfEnabled(k, NotifyGeneric, "del")
	}
}

// FieldsExpired implements keyspace.Events.
func (e *Engine) FieldsExpired(k *keyspace.Key, names [][]byte, changes int) {
	e.stamps.Add(k.Hash, e.KS.Now())
	e.keyChanged(k)
	if e.outbox.feed != nil {
		e.outbox.feed.AddFieldRemoval(k, names, changes)
	}
	if e.fieldExpiry.order != nil {
		sortByPosition(names, e.fieldExpiry.order)
	}
	e.notifyIfEnabled(k, NotifyHash, "hexpired", names...)
}

// sortByPosition sorts names by their first position in args. The names that args lacks come first.
func sortByPosition(names, args [][]byte) {
	positions := make(map[string]int, len(names))
	for _, name := range names {
		positions[string(name)] = 0
	}
	for i, arg := range args {
		if position, isName := positions[string(arg)]; isName && position == 0 {
			positions[string(arg)] = i + 1
		}
	}
	slices.SortStableFunc(names, func(a, b []byte) int { return positions[string(a)] - positions[string(b)] })
}
