package hash

import "github.com/troupedb/troupe/shard/engine"

// changedFields collects the fields that a command has changed, for its keyspace event.
type changedFields struct {
	count int64
	names [][]byte // nil unless events name their fields
}

func (f *changedFields) add(c *engine.Ctx, field []byte) {
	f.count++
	if c.PublishesFields() {
		f.names = append(f.names, field)
	}
}

// eventFields returns the fields among pairs of field and value, or nil if events do not name their fields.
func eventFields(c *engine.Ctx, pairs [][]byte) (names [][]byte) {
	for i := 0; c.PublishesFields() && i < len(pairs); i += 2 {
		names = append(names, pairs[i])
	}
	return names
}

// notifyExpire reports that fields have been given the expiry, or have been deleted because it has passed.
func (h *Hash) notifyExpire(c *engine.Ctx, expiry int64, fields [][]byte) {
	if hasPassed(c, expiry) {
		h.notifyDeleted(c, fields)
	} else {
		c.FieldsChanged("hexpire", fields)
	}
}

// notifyDeleted reports that fields have been deleted, and removes the key if it has no fields left.
func (h *Hash) notifyDeleted(c *engine.Ctx, fields [][]byte) {
	c.FieldsChanged("hdel", fields)
	switch {
	case h.Len() > 0:
	case h.hidden > 0:
		c.KS.Peek(&c.Key) // Only expired fields remain, so the lookup removes the key.
	default:
		c.DeleteEmpty()
	}
}
