package keyspace

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/rng"
)

// A record's clock has 24 bits. They are the second of the last access or, with an LFU policy, as in Redis, the
// minute at which the counter was last aged (16 bits) and a logarithmic counter of accesses (8 bits).
const (
	lfuCounterBits = 8
	lfuCounterMax  = 1<<lfuCounterBits - 1
	lfuMinuteMask  = 1<<16 - 1
	// lfuInitial is a new key's counter, so that it is not the next to be evicted.
	lfuInitial = 5

	msPerSecond = 1000
	msPerMinute = 60 * msPerSecond
)

// Aging is how access clocks count.
type AccessPolicy struct {
	LFU bool // they hold frequencies of use, else times of accesses
	// LogFactor is how slowly counters saturate: 10 does at about a million uses.
	LogFactor int
	// DecayMinutes is after how many minutes without use a counter loses one, 0: never.
	DecayMinutes int
	// NoExpiry keeps keys whose time has come: the cluster follows a master, which says when they go.
	NoExpiry bool
}

// DefaultAging returns Redis's defaults.
func DefaultAccessPolicy() AccessPolicy { return AccessPolicy{LogFactor: 10, DecayMinutes: 1} }

// SetAging sets how clocks count. As in Redis, present clocks are misread at first after a change of LFU.
func (ks *Keyspace) SetAccessPolicy(a AccessPolicy) { ks.accessPolicy = a }

// IdleSeconds returns how long ago the record was last accessed, in seconds. It
// has no meaning under LFU.
func (ks *Keyspace) IdleSeconds(r data.Ref) int64 {
	return int64((ks.clock - ks.Arena.Clock(r)) & data.ClockMask)
}

// Frequency returns the record's aged counter of uses, 0 to 255. It has a
// meaning only under LFU.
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

// countUse ages the record's counter and adds one with a probability that falls
// as the counter grows.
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
