package engine

import (
	"math"

	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/keyspace"
)

const (
	// maxSampledSlots and maxSampledKeys are the numbers of recent samples whose slots and key names are kept.
	maxSampledSlots = 1024
	maxSampledKeys  = 32
	// samplesPerTick is the intended rate of sampling. maxSamplesPerTick limits the rate when the load rises suddenly.
	samplesPerTick    = 10
	maxSamplesPerTick = 2 * samplesPerTick
	// sampleTickMillis is the shortest time that counts as a tick, because background work causes bursts of them.
	sampleTickMillis = 100
)

// commandSamples holds the keys of a random sample of a shard's recent commands.
type commandSamples struct {
	slots [maxSampledSlots]uint16      // ring buffer
	keys  [maxSampledKeys]keyspace.Key // ring buffer; the names are truncated
	count int                          // number of samples taken

	rand         rng.Rand // separate from the engine's, so that sampling does not affect replies
	meanGap      uint64   // average number of commands skipped between samples
	left         int      // samples that may be taken before the next tick
	tick         int64    // the time of the last tick, in units of sampleTickMillis
	tickCommands uint64   // Engine.Commands at that tick
}

// add records the key of command number n, and returns the number of the next command to sample.
func (s *commandSamples) add(k *keyspace.Key, n uint64) (next uint64) {
	s.slots[s.count%maxSampledSlots] = k.Slot
	kept := &s.keys[s.count%maxSampledKeys]
	kept.Slot, kept.Name = k.Slot, append(kept.Name[:0], k.Name[:min(len(k.Name), keyspace.MaxHotKeyBytes)]...)
	s.count++
	if s.left--; s.left <= 0 {
		return math.MaxUint64
	}
	return s.nextAfter(n)
}

// nextAfter chooses the next command to sample. The gap is random, because clients often send commands in cycles.
func (s *commandSamples) nextAfter(n uint64) uint64 { return n + 1 + s.rand.Uint64()%(2*s.meanGap+1) }

// tickSampling adapts the rate of sampling to the load. now is in Unix milliseconds.
func (e *Engine) tickSampling(now int64) {
	if s := e.samples; s.tick != now/sampleTickMillis {
		s.meanGap, s.left = (e.Commands-s.tickCommands)/samplesPerTick, maxSamplesPerTick
		s.tick, s.tickCommands = now/sampleTickMillis, e.Commands
		e.nextSample = s.nextAfter(e.Commands)
	}
}

// SplitPointByCommands estimates how the most recent commands of the current epoch are distributed over the slots.
// Under load, it covers about ten seconds. The shard must be open.
func (e *Engine) SplitPointByCommands() keyspace.SplitPoint {
	first, count, _ := e.KS.Params()
	s, weights := e.samples, make([]int64, count)
	for _, keySlot := range s.slots[:min(s.count, maxSampledSlots)] {
		if e.KS.Covers(keySlot) {
			weights[int(keySlot)-first]++
		}
	}
	p := keyspace.NewSplitPoint(first, weights)
	for _, k := range s.keys[:min(s.count, maxSampledKeys)] {
		if int(k.Slot) == p.HotSlot {
			p.HotKey = string(k.Name)
		}
	}
	return p
}
