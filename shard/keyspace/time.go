package keyspace

import "github.com/troupedb/troupe/shard/data"

// Advance sets the shard's time, in Unix milliseconds. It ignores a time earlier than the current one.
func (ks *Keyspace) Advance(now int64) {
	if now > ks.now {
		ks.now, ks.clock = now, uint32(now/1000)&data.ClockMask
		if !ks.frozen {
			ks.callTime = now
		}
	}
}

// Now returns the shard's time, as set by Advance.
func (ks *Keyspace) Now() int64 { return ks.now }

// CallTime returns the time at which commands run, in Unix milliseconds. Keys and fields that expire by this time count
// as expired. It equals Now, except between Freeze and Thaw.
func (ks *Keyspace) CallTime() int64 { return ks.callTime }

// Freeze makes commands run at the given time until Thaw is called, regardless of the shard's time. All steps of a saga
// run at one time in this way.
func (ks *Keyspace) Freeze(at int64) { ks.callTime, ks.frozen = at, true }

// Thaw makes commands run at the shard's time again.
func (ks *Keyspace) Thaw() { ks.callTime, ks.frozen = ks.now, false }
