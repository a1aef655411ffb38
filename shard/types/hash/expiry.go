package hash

import (
	"slices"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// A command first removes the expired fields of its hash. The view hides any that remain, which happens in two cases:
//
//   - A large hash loses at most maxLazyFields per command, so that many fields with the same expiry stall no client.
//   - A read removes nothing during CLIENT PAUSE, or in a saga, which may share its lock.
//
// A write also removes the expired fields that it names, so it never changes a hidden field.

// maxLazyFields is the number of expired fields that one command removes from a large hash, besides those it names.
const maxLazyFields = 64

// openToRead returns the hash in record r, which may be 0, for a command that only reads.
func openToRead(c *engine.Ctx, r data.Ref) Hash {
	if r == 0 || !c.KS.HasExpiringFields(r) {
		return At(c.KS, &c.Key, r)
	}
	if !c.KS.HideExpired && !c.KS.Journaling() {
		r, _ = c.ExpireFields(r, maxLazyFields)
	}
	h := At(c.KS, &c.Key, r)
	h.hideExpired()
	return h
}

// openToWrite returns the hash in record r, which may be 0, for a command that may change the given fields. They are
// every step-th element of args, starting with the first.
func openToWrite(c *engine.Ctx, r data.Ref, args [][]byte, step int) Hash {
	if r == 0 || !c.KS.HasExpiringFields(r) {
		return At(c.KS, &c.Key, r)
	}
	r, removed := c.ExpireFields(r, maxLazyFields)
	h := At(c.KS, &c.Key, r)
	if h.dict != nil && removed == maxLazyFields {
		for i := 0; i < len(args); i += step {
			c.KS.ExpireField(&c.Key, h.dict, args[i])
		}
		h.hideExpired()
	}
	return h
}

// hideExpired makes the view leave out the fields that have expired. The view of a small hash becomes read-only.
func (h *Hash) hideExpired() {
	if h.dict != nil {
		h.hidden = h.dict.ExpiredLen(h.ks.FieldCutoff())
	} else if n := keyspace.ExpiredTriples(h.pack, h.ks.FieldCutoff()); n > 0 {
		h.pack = slices.Clone(h.pack).Delete(listpack.Start, n*keyspace.TripleWidth)
	}
}

// hides reports whether the view leaves out the field in record r of the table.
func (h *Hash) hides(r data.Ref) bool { return h.hidden > 0 && h.dict.HasExpired(r) }

// Expiry returns a field's expiry in Unix milliseconds, or 0 if it has none.
func (h *Hash) Expiry(field []byte) (expiry int64, exists bool) {
	if h.dict != nil {
		r := h.dict.Find(field)
		if r == 0 || h.hides(r) {
			return 0, false
		}
		return h.ks.Expiry(r), true
	}
	off := h.find(field)
	if off == listpack.None || !h.triples {
		return 0, off != listpack.None
	}
	return keyspace.TripleExpiry(h.pack, off), true
}

// eachWithExpiry calls f with every field of an existing hash, its value, and its expiry or 0. The view must include
// the fields that have expired. field and value are valid only until f returns.
func (h *Hash) eachWithExpiry(f func(field, value []byte, expiry int64)) {
	if h.dict != nil {
		h.dict.Table().Each(func(r data.Ref) bool {
			f(h.ks.Arena.Key(r), h.ks.Arena.Val(r), h.ks.Expiry(r))
			return true
		})
		return
	}
	var field, value [num.MaxIntLen]byte
	for p, off := h.pack, h.pack.First(); off != listpack.None; off = p.Next(off) {
		nameOff, valueOff, expiry := off, p.Next(off), int64(0)
		if off = valueOff; h.triples {
			off, expiry = p.Next(off), keyspace.TripleExpiry(p, nameOff)
		}
		f(text(p.Get(nameOff), &field), text(p.Get(valueOff), &value), expiry)
	}
}

// SetExpiry sets the expiry of an existing field in Unix milliseconds, or removes it if expiry is 0.
func (h *Hash) SetExpiry(field []byte, expiry int64) {
	if h.dict == nil {
		h.edit()
		h.allowExpiries()
	}
	if h.dict != nil {
		h.dict.SetExpiry(h.dict.Find(field), expiry)
		return
	}
	h.setTripleExpiry(field, expiry)
	h.store()
}

// persist removes a field's expiry and reports whether it had one.
func (h *Hash) persist(field []byte) bool {
	expiry, _ := h.Expiry(field)
	if expiry != 0 {
		h.SetExpiry(field, 0)
	}
	return expiry != 0
}

// hasPassed reports whether giving a field the expiry deletes it. While the cluster follows an upstream server, that
// server decides when fields expire.
func hasPassed(c *engine.Ctx, expiry int64) bool {
	return expiry == 0 || c.HasPassed(expiry) && !c.Cfg.NoExpiry
}

// expire gives an existing field an expiry, or deletes the field if that time has passed.
func (h *Hash) expire(c *engine.Ctx, field []byte, expiry int64) {
	if hasPassed(c, expiry) {
		h.Delete(field)
		return
	}
	// Each change copies the value to the journal, and a command can name a field any number of times.
	if current, _ := h.Expiry(field); current != expiry {
		h.SetExpiry(field, expiry)
	}
}
