package engine

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// Ctx is the context of one command execution: its arguments, its key, and the state that it may use. Args and Key.Name
// are valid only until the handler returns.
type Ctx struct {
	Args [][]byte
	Out  *reply.Writer
	KS   *keyspace.Keyspace
	Key  keyspace.Key // the command's key; only DB is set if it has none
	Name string       // full name of the command, for error messages
	Cfg  *Config
	Rand *rng.Rand

	// Slice, if not nil, requests only a part of the reply.
	Slice *Slice

	scratch []any // see Scratch

	engine      *Engine
	maxElements int        // see Request.MaxElements
	prior       priorValue // see NotePriorValue
}

// ExceedsBudget reports whether reading n elements would take too long while an event loop is waiting for the command.
// If so, it marks the command as abandoned: the handler must return immediately without replying or changing anything,
// and the command is run again off the event loop. Under Probation, the command fails instead. Reads are cheaper than
// writes, so readsPerWrite reads count as one element of the budget.
func (c *Ctx) ExceedsBudget(n int) bool {
	if n/readsPerWrite > InlineElements {
		c.engine.yielded.markSlow()
	}
	c.engine.abandoned = c.maxElements > 0 && n/readsPerWrite > c.maxElements
	return c.engine.abandoned
}

// ExceedsChangeBudget is ExceedsBudget for changing or removing n elements, each of which is journaled and logged.
func (c *Ctx) ExceedsChangeBudget(n int) bool { return c.ExceedsBudget(n * 2 * readsPerWrite) }

// ExceedsBudgetMidway is like ExceedsBudget for a step that may be abandoned after its first change. That is safe only
// if its whole call is then rolled back, whereas a branch would repeat just the step.
func (c *Ctx) ExceedsBudgetMidway() bool {
	e := c.engine
	e.abandoned = e.branches.running != nil && !e.branches.request.Limits.refusesSlowSteps() && c.maxElements > 0
	return e.abandoned
}

// readsPerWrite is the number of elements that can be read in the time it takes to store one.
const readsPerWrite = 4

// Scratch returns a T that is kept for later commands, so that they can reuse its buffers. It is zero at first, and
// otherwise holds whatever an earlier command has left in it, possibly for another shard. A command must not leave
// references to keys or values in it, nor buffers of more than MaxScratchBytes each.
func Scratch[T any](c *Ctx) *T {
	for _, s := range c.scratch {
		if s, ok := s.(*T); ok {
			return s
		}
	}
	s := new(T)
	c.scratch = append(c.scratch, s)
	return s
}

// MaxScratchBytes is the size of the largest buffer that a command may leave in the result of Scratch.
const MaxScratchBytes = 128 << 10

// Find returns the key's record, or 0 if the key does not exist. It counts as an access.
func (c *Ctx) Find() data.Ref { return c.KS.Find(&c.Key) }

// FindNoTouch returns the key's record, or 0 if the key does not exist. Neither it nor any later lookup by the same
// command updates the key's access clock.
func (c *Ctx) FindNoTouch() data.Ref {
	c.KS.NoTouch = true
	return c.KS.Find(&c.Key)
}

// FindString looks up a key that must hold a string; see FindKind.
func (c *Ctx) FindString() (r data.Ref, ok bool) { return c.FindKind(keyspace.String) }

// FindKind looks up a key that must hold a value of the given kind. r is 0 if the key does not exist. If the key holds
// another type, FindKind writes a WRONGTYPE error and ok is false.
func (c *Ctx) FindKind(kind keyspace.Kind) (r data.Ref, ok bool) {
	r = c.KS.Find(&c.Key)
	if r != 0 && c.KS.Kind(r) != kind {
		c.Out.Error(reply.ErrWrongType)
		return 0, false
	}
	return r, true
}

// StringBytes returns the string in record r. An integer is formatted into scratch; otherwise the result is a view that
// is valid until the next change.
func (c *Ctx) StringBytes(r data.Ref, scratch *[20]byte) []byte {
	val := c.KS.Arena.Val(r)
	if c.KS.IsInt(r) {
		return num.AppendInt(scratch[:0], intOf(val))
	}
	return val
}

// IntOf returns the string in record r as an integer. ok is false if the string is not an integer.
func (c *Ctx) IntOf(r data.Ref) (n int64, ok bool) {
	val := c.KS.Arena.Val(r)
	if c.KS.IsInt(r) {
		return intOf(val), true
	}
	return num.ParseInt(val)
}

func intOf(val []byte) int64 { return int64(binary.LittleEndian.Uint64(val)) }

// Object returns the key's value as a T. r is 0 if the key does not exist. If the key holds another type, Object writes
// a WRONGTYPE error and ok is false.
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

// Changed records that the key's value has changed, for WATCH and for Engine.Changes, and publishes a keyspace event.
func (c *Ctx) Changed(class Class, event string) {
	c.engine.keyChanged(&c.Key)
	c.KS.MarkModified(&c.Key)
	if c.Cfg.Notify&notifyReplaced != 0 {
		c.notifyWithReplacement(class, event)
		return
	}
	c.Notify(class, event)
}

// CountChanges adds n to Engine.Changes, for changes that WATCH ignores, such as those to a consumer group.
func (c *Ctx) CountChanges(n int64) { c.engine.Changes += uint64(n) }

// Notify publishes a keyspace event without marking the key as changed.
func (c *Ctx) Notify(class Class, event string) {
	if c.Cfg.Notify&class != 0 {
		c.engine.notify(&c.Key, event)
	}
}

// SignalReady signals that the key may now be able to serve blocked clients.
func (c *Ctx) SignalReady() {
	if c.engine.blocked.len() > 0 {
		c.engine.blocked.markReady(&c.Key)
	}
}

// DeleteEmpty removes the key after its last element has been removed.
func (c *Ctx) DeleteEmpty() {
	c.KS.Remove(&c.Key, c.KS.Peek(&c.Key))
	c.Notify(NotifyGeneric, "del")
}

// Int parses argument i as a 64-bit integer. On failure it writes an error reply and returns false.
func (c *Ctx) Int(i int) (int64, bool) {
	n, ok := num.ParseInt(c.Args[i])
	if !ok {
		c.Out.Error(reply.ErrNotInteger)
	}
	return n, ok
}

// Float parses argument i as a double. On failure it writes an error reply and returns false.
func (c *Ctx) Float(i int) (float64, bool) {
	f, ok := num.ParseFloat(c.Args[i])
	if !ok {
		c.Out.Error(reply.ErrNotFloat)
	}
	return f, ok
}

// ArgIs reports whether argument i equals keyword, ignoring case. keyword must be in upper case.
func (c *Ctx) ArgIs(i int, keyword string) bool { return IsKeyword(c.Args[i], keyword) }

// IsKeyword reports whether arg equals keyword, ignoring case. keyword must be in upper case.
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
