package engine

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// Ctx is one run of a command: its arguments, its key, and what it may use. Args and Key.Name are
// valid during the call only.
type Ctx struct {
	Args [][]byte
	Out  *reply.Writer
	KS   *keyspace.Keyspace
	Key  keyspace.Key // of the one key; only DB is set for a command without one
	Name string       // full name of the command, for error texts
	Cfg  *Config
	Rand *rng.Rand

	// Slice, if not nil, asks for a part of the reply.
	Slice *Slice

	engine      *Engine
	maxElements int  // Request.Most
	abandoned   bool // see Long
}

// Long tells that the command must end at once, without a reply or a change, as it is about to read so many elements while an
// event loop waits for it. It runs again elsewhere. Reading takes about a quarter of the time of other work.
func (c *Ctx) ExceedsBudget(n int) bool {
	c.abandoned = c.maxElements > 0 && n/readsPerWrite > c.maxElements
	return c.abandoned
}

// readsAtOnce is how many elements are read in the time in which one is stored.
const readsPerWrite = 4

// Now returns the shard's time in Unix milliseconds.
func (c *Ctx) Now() int64 { return c.KS.Now() }

// Find returns the record of the key, or 0, and counts an access.
func (c *Ctx) Find() data.Ref { return c.KS.Find(&c.Key) }

// Look is Find that does not count as a use of the key.
func (c *Ctx) FindNoTouch() data.Ref {
	c.KS.NoTouch = true
	return c.KS.Find(&c.Key)
}

// FindString is Find for a command on strings: ok is false, and the error is
// written, if the key holds another type. The record is 0 if there is no key.
func (c *Ctx) FindString() (r data.Ref, ok bool) { return c.FindKind(keyspace.String) }

// FindKind is Find for a command on values of a kind: ok is false, and the error is
// written, if the key holds another type. The record is 0 if there is no key.
func (c *Ctx) FindKind(kind keyspace.Kind) (r data.Ref, ok bool) {
	r = c.KS.Find(&c.Key)
	if r != 0 && c.KS.Kind(r) != kind {
		c.Out.Error(reply.ErrWrongType)
		return 0, false
	}
	return r, true
}

// StringBytes returns the string in record r. The view is valid until the next
// change; scratch holds an integer's digits.
func (c *Ctx) StringBytes(r data.Ref, scratch *[20]byte) []byte {
	val := c.KS.Arena.Val(r)
	if c.KS.IsInt(r) {
		return num.AppendInt(scratch[:0], intOf(val))
	}
	return val
}

// IntOf returns the integer that the string in record r is the text of.
func (c *Ctx) IntOf(r data.Ref) (n int64, ok bool) {
	val := c.KS.Arena.Val(r)
	if c.KS.IsInt(r) {
		return intOf(val), true
	}
	return num.ParseInt(val)
}

func intOf(val []byte) int64 { return int64(binary.LittleEndian.Uint64(val)) }

// Object returns the key's object of type T. ok is false, and the error is
// written, if the key holds another type; there is no key if r is 0.
func Object[T keyspace.Object](c *Ctx) (o T, r data.Ref, ok bool) {
	r = c.KS.Find(&c.Key)
	if r == 0 {
		return o, 0, true
	}
	if c.KS.Kind(r) != keyspace.String {
		if o, ok = c.KS.Object(r).(T); ok {
			return o, r, true
		}
	}
	c.Out.Error(reply.ErrWrongType)
	return o, 0, false
}

// Changed tells watchers that the key's value has changed, and publishes a keyspace event of that
// class.
func (c *Ctx) Changed(class Class, event string) {
	c.engine.keyChanged(&c.Key)
	c.Notify(class, event)
}

// Notify only publishes a keyspace event.
func (c *Ctx) Notify(class Class, event string) {
	if c.Cfg.Notify&class != 0 {
		c.engine.notify(&c.Key, class, event)
	}
}

// Ready tells the engine that the key may now serve blocked clients.
func (c *Ctx) SignalReady() {
	if len(c.engine.waiting) > 0 {
		c.engine.markReady(&c.Key)
	}
}

// DeleteEmpty removes the key after its last element was removed.
func (c *Ctx) DeleteEmpty() {
	c.KS.Remove(&c.Key, c.KS.Peek(&c.Key))
	c.Notify(NotifyGeneric, "del")
}

// Int parses argument i as a 64-bit integer, or writes the error.
func (c *Ctx) Int(i int) (int64, bool) {
	n, ok := num.ParseInt(c.Args[i])
	if !ok {
		c.Out.Error(reply.ErrNotInteger)
	}
	return n, ok
}

// Float parses argument i as a double, or writes the error.
func (c *Ctx) Float(i int) (float64, bool) {
	f, ok := num.ParseFloat(c.Args[i])
	if !ok {
		c.Out.Error(reply.ErrNotFloat)
	}
	return f, ok
}

// Is tells whether argument i is the word, which is given in upper case.
func (c *Ctx) ArgIs(i int, keyword string) bool { return IsKeyword(c.Args[i], keyword) }

// IsWord compares without regard to case; word is given in upper case.
func IsKeyword(arg []byte, keyword string) bool {
	if len(arg) != len(keyword) {
		return false
	}
	for i, b := range arg {
		if b >= 'a' && b <= 'z' {
			b -= 'a' - 'A'
		}
		if b != keyword[i] {
			return false
		}
	}
	return true
}
