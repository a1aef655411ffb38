package keyspace

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/rng"
)

// Each record has a 24-bit access clock, as in Redis. Normally it holds the time of the last access in seconds. Under
// an LFU policy, it holds the time of the last decay in minutes (16 bits) and a logarithmic access counter (8 bits).
// Under an LRM policy, it holds the time of the last modification.
const (
	lfuCounterBits = 8
	lfuCounterMax  = 1<<lfuCounterBits - 1
	lfuMinuteMask  = 1<<16 - 1
	// lfuInitial is the access counter of a new key. It is above zero so that new keys are not evicted first.
	lfuInitial = 5

	msPerSecond = 1000
	msPerMinute = 60 * msPerSecond
)

// AccessPolicy configures how access clocks are maintained.
type AccessPolicy struct {
	LFU bool // clocks hold access frequencies instead of access times
	LRM bool // clocks hold modification times instead of access times; see MarkModified
	// LogFactor controls how slowly counters grow. With 10, a counter saturates after about a million accesses.
	LogFactor int
	// DecayMinutes is the number of idle minutes after which a counter is decremented. Zero disables decay.
	DecayMinutes int
	// NoExpiry keeps expired keys. It is set while the cluster follows an upstream server, which decides when keys are
	// deleted.
	NoExpiry bool
}

// DefaultAccessPolicy returns Redis's defaults.
func DefaultAccessPolicy() AccessPolicy { return AccessPolicy{LogFactor: 10, DecayMinutes: 1} }

// SetAccessPolicy sets the access policy. As in Redis, existing clocks are misinterpreted for a while after switching
// to or from LFU.
func (ks *Keyspace) SetAccessPolicy(a AccessPolicy) { ks.accessPolicy = a }

// MarkModified records that a command has changed the key, which need not exist. It matters only under an LRM policy.
func (ks *Keyspace) MarkModified(k *Key) {
	if ks.accessPolicy.LRM {
		ks.resetClock(k)
	}
}

func (ks *Keyspace) resetClock(k *Key) {
	if r := ks.lookup(k); r != 0 {
		ks.Arena.SetClock(r, ks.clock)
	}
}

// IdleSeconds returns the number of seconds since the record was last accessed. The result is meaningless under LFU.
func (ks *Keyspace) IdleSeconds(r data.Ref) int64 {
	return int64((ks.clock - ks.Arena.Clock(r)) & data.ClockMask)
}

// Frequency returns the record's access counter after decay, from 0 to 255. It is meaningful only under LFU.
func (ks *Keyspace) Frequency(r data.Ref) uint8 {
	clock := ks.Arena.Clock(r)
	counter := clock & lfuCounterMax
	if ks.accessPolicy.DecayMinutes == 0 {
		return uint8(counter)
	}
	minutes := (ks.lfuMinute() - clock>>lfuCounterBits) & lfuMinuteMask
	return uint8(counter - min(counter, minutes/uint32(ks.accessPolicy.DecayMinutes)))
}

func (ks *Keyspace) lfuMinute() uint32 { return uint32(ks.now/msPerMinute) & lfuMinuteMask }

func (ks *Keyspace) newClock() uint32 {
	if ks.accessPolicy.LFU {
		return ks.lfuMinute()<<lfuCounterBits | lfuInitial
	}
	return ks.clock
}

// countUse decays the record's counter and then increments it with a probability that falls as the counter grows.
func (ks *Keyspace) countUse(r data.Ref) {
	counter := uint32(ks.Frequency(r))
	if counter < lfuCounterMax {
		steps := max(int(counter)-lfuInitial, 0)*ks.accessPolicy.LogFactor + 1
		ks.uses++
		if rng.New(ks.seed^ks.uses).Intn(steps) == 0 {
			counter++
		}
	}
	ks.Arena.SetClock(r, ks.lfuMinute()<<lfuCounterBits|counter)
}
