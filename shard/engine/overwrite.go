package engine

import (
	"strings"

	"github.com/troupedb/troupe/shard/keyspace"
)

// This file publishes the keyspace events "overwritten" and "type_changed", which accompany a command that replaces the
// whole value of an existing key. Handlers need not know about them: the engine notes the key's type before a write,
// and recognizes a replacement by the command's own event.

// notifyReplaced holds the classes of these events.
const notifyReplaced = NotifyOverwritten | NotifyTypeChanged

// priorValue describes the value that a key had before a command wrote to it.
type priorValue struct {
	existed bool
	kind    keyspace.Kind
}

// heldValue is the priorValue of a key whose new value arrives in several steps.
type heldValue struct {
	priorValue
	db   uint8
	name string
}

// NotePriorValue notes what key holds now, for the events of a command that is about to replace it. The engine does
// this for the command's own key, so only a handler that replaces another key has to call it.
func (c *Ctx) NotePriorValue(key *keyspace.Key) {
	if c.Cfg.Notify&notifyReplaced == 0 {
		return
	}
	c.prior = priorValue{}
	if r := c.KS.PeekIncludingExpired(key); r != 0 && !c.KS.IsExpired(key) {
		c.prior = priorValue{existed: true, kind: c.KS.Kind(r)}
	}
	if slot := c.engine.heldSlot(); *slot != nil {
		if held := *slot; held.db == key.DB && held.name == string(key.Name) {
			c.prior = held.priorValue
		}
		*slot = nil
	}
}

// HoldPriorValue passes what NotePriorValue has found on to the saga's next write on this shard. A step must call it if
// it stores a part of a value and leaves the event to a later step.
func (c *Ctx) HoldPriorValue() {
	if c.Cfg.Notify&notifyReplaced != 0 {
		*c.engine.heldSlot() = &heldValue{c.prior, c.Key.DB, string(c.Key.Name)}
	}
}

// heldSlot returns the place for the running saga's heldValue. A saga without a branch runs without interruption, so
// all such sagas can share one place.
func (e *Engine) heldSlot() **heldValue {
	if b := e.branches.running; b != nil {
		return &b.held
	}
	return &e.held
}

// notifyWithReplacement publishes a command's event. If the command has replaced an existing value, it also publishes
// that, in the same order as Redis.
func (c *Ctx) notifyWithReplacement(class Class, event string) {
	switch {
	case event == "set" || strings.HasSuffix(event, "store") && event != "restore":
		c.notifyReplacement()
		c.Notify(class, event)
	case event == "rename_to" || event == "copy_to" || event == "restore":
		c.Notify(class, event)
		c.notifyReplacement()
	default:
		c.Notify(class, event)
	}
}

func (c *Ctx) notifyReplacement() {
	if !c.prior.existed {
		return
	}
	c.Notify(NotifyOverwritten, "overwritten")
	if r := c.KS.PeekIncludingExpired(&c.Key); r != 0 && c.KS.Kind(r) != c.prior.kind {
		c.Notify(NotifyTypeChanged, "type_changed")
	}
}
