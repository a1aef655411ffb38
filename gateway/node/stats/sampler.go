package stats

import (
	"runtime/metrics"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/shardtable"
)

// sampleCount is the number of samples over which rates are averaged, as in Redis. At ten samples per second, this
// covers the last 1.5 seconds.
const sampleCount = 16

// Sampler samples a node's counters and memory usage a few times per second, and holds the resulting rates and history.
type Sampler struct {
	totals  *Counters
	metrics *CommandMetrics
	shards  *shardtable.Table
	clock   *clock.Clock

	peak, peakTime atomic.Int64 // see UpdatePeak and PeakTime
	unread, unsent atomic.Int64 // see Buffers

	mu   sync.Mutex
	ring [sampleCount]sample
	next int // index of the oldest sample in ring, which is overwritten next

	History    History
	Peers      PeerHistories
	ShardRates Rates // commands per second, by shard
	Survey     Surveyor
	Access     atomic.Pointer[Access] // probed outside the event loops; nil until then

	DiskUsage     atomic.Int64 // usage of the log's disk in thousandths; probed outside the event loops
	DiskAvailable atomic.Int64 // free bytes on that disk
	// Credentials is nil until the first check by package credentials.
	Credentials atomic.Pointer[Credentials]

	previous    counterSnapshot
	keyCounters []keyCounters // the latest values, by shard
}

// keyCounters holds a shard's counters for Hits, Misses, Evictions and ShardCommands.
type keyCounters [4]uint64

// sample holds the counter values at a point in time, given in Unix milliseconds.
type sample struct {
	at                         int64
	commands, in, out          uint64
	iterations, iterationNanos uint64
}

// Throughput holds per-second rates of commands, bytes read, bytes written, and of Counters.Iterations and
// Counters.IterationNanos.
type Throughput struct{ Commands, In, Out, Iterations, IterationNanos float64 }

// NewSampler returns a sampler of the given counters and shards.
func NewSampler(totals *Counters, metrics *CommandMetrics, shards *shardtable.Table, c *clock.Clock) *Sampler {
	return &Sampler{totals: totals, metrics: metrics, shards: shards, clock: c}
}

// Sample records the node's memory usage in bytes, its number of clients and its counters. It is called a few times per
// second, and calls must not be concurrent. now is in Unix milliseconds, and topo is the current topology.
func (s *Sampler) Sample(now, usedMemory int64, clients int, topo *topology.Topology) {
	s.UpdatePeak(usedMemory)
	c := s.totals
	elapsed := s.add(sample{
		now, c.Commands.Load(), c.NetIn.Load(), c.NetOut.Load(), c.Iterations.Load(), c.IterationNanos.Load(),
	})
	if s.shards.Memory.OverLimit() {
		c.OverLimitMillis.Add(elapsed)
		c.OverLimitStreakMillis.Add(elapsed)
	} else {
		c.OverLimitStreakMillis.Store(0)
	}
	if now/1000 != s.previous.at/1000 {
		s.recordHistory(now, clients, topo)
	}
}

// counterSnapshot holds the counter values from which History's rates are computed. at is in Unix milliseconds.
type counterSnapshot struct {
	at      int64
	counts  [NumMetrics]float64 // set only for the metrics that are cumulative counters
	latency [NumBuckets]uint64
}

// recordHistory adds the activity since its previous call to the history.
func (s *Sampler) recordHistory(now int64, clients int, topo *topology.Topology) {
	s.metrics.HotKeys.closeSecond(now / 1000)
	s.metrics.HotTracker.Active() // ends a period whose duration has passed, even if no command arrives
	totals := s.totals
	system, user := CPUTimes()
	next, before := counterSnapshot{at: now}, &s.previous
	next.counts = [NumMetrics]float64{
		Commands: float64(totals.Commands.Load()), Reads: float64(s.metrics.readCount()),
		Errors:  float64(totals.Errors.Load()),
		BytesIn: float64(totals.NetIn.Load()), BytesOut: float64(totals.NetOut.Load()), CPU: (system + user).Seconds(),
	}
	for code, n := range s.metrics.Errors() {
		if kind, ok := errorKinds[code]; ok {
			next.counts[kind] += float64(n)
		}
	}
	for i, n := range s.keyCounterGrowth() {
		next.counts[Hits+Metric(i)] = before.counts[Hits+Metric(i)] + float64(n)
	}
	shards := s.shards.All()
	shardCommands := make([]uint64, len(shards))
	for i, h := range shards {
		shardCommands[i] = h.Stats().CommandCount.Load()
	}
	s.ShardRates.Update(shardCommands, float64(max(now-before.at, 1))/1000)
	entry := Sample{}
	for i, n := range next.counts { // a counter that has decreased was reset, so count from zero
		if n < before.counts[i] {
			before.counts[i] = 0
		}
		entry.Values[i] = float32((n - before.counts[i]) * 1000 / float64(max(now-before.at, 1)))
	}
	entry.Values[Memory], entry.Values[Clients] = float32(s.shards.Memory.Used()), float32(clients)
	entry.Values[Coverage] = 1 / float32(runningNodes(topo))
	next.latency = s.metrics.LatencyCounts()
	for i := range entry.Latency {
		entry.Latency[i] = uint32(next.latency[i] - min(before.latency[i], next.latency[i]))
	}
	if before.at != 0 {
		s.History.Add(now/1000, &entry)
	}
	*before = next
}

// keyCounterGrowth returns by how much the shards' counters have grown since the previous call. It looks at each shard
// separately, because the counters of a shard start again when it moves.
func (s *Sampler) keyCounterGrowth() (growth keyCounters) {
	for shard, h := range s.shards.All() {
		if shard == len(s.keyCounters) {
			s.keyCounters = append(s.keyCounters, keyCounters{})
		}
		stats := h.Stats()
		latest := keyCounters{stats.Hits.Load(), stats.Misses.Load(), stats.Evicted.Load(), stats.CommandCount.Load()}
		for i, n := range latest {
			growth[i] += n - min(n, s.keyCounters[shard][i])
		}
		s.keyCounters[shard] = latest
	}
	return growth
}

// runningNodes returns the number of members that are not down. It always includes this node.
func runningNodes(topo *topology.Topology) int {
	n := 1
	for i := range topo.Members {
		if m := &topo.Members[i]; m.Number != topo.Self && m.State != topology.Down {
			n++
		}
	}
	return n
}

// add stores a sample and returns the milliseconds since the previous one, or 0 if there is none.
func (s *Sampler) add(latest sample) (elapsed uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if previous := s.ring[(s.next+sampleCount-1)%sampleCount].at; previous != 0 {
		elapsed = uint64(max(latest.at-previous, 0))
	}
	s.ring[s.next] = latest
	s.next = (s.next + 1) % sampleCount
	return elapsed
}

// Throughput returns the average rates since the oldest sample. They are close to zero just after startup or a counter
// reset.
func (s *Sampler) Throughput() Throughput {
	s.mu.Lock()
	defer s.mu.Unlock()
	first, last := &s.ring[s.next], &s.ring[(s.next+sampleCount-1)%sampleCount]
	rate := func(from, to uint64) float64 {
		return float64(max(int64(to-from), 0)) * 1000 / float64(max(last.at-first.at, 1))
	}
	return Throughput{
		rate(first.commands, last.commands), rate(first.in, last.in), rate(first.out, last.out),
		rate(first.iterations, last.iterations), rate(first.iterationNanos, last.iterationNanos),
	}
}

// Buffers returns the largest unread input and the largest unsent output among all clients, in bytes, as last set by
// SetBuffers.
func (s *Sampler) Buffers() (unread, unsent int64) { return s.unread.Load(), s.unsent.Load() }

// SetBuffers sets the values that Buffers returns.
func (s *Sampler) SetBuffers(unread, unsent int64) {
	s.unread.Store(unread)
	s.unsent.Store(unsent)
}

// UpdatePeak records a memory usage and returns the highest usage recorded so far.
func (s *Sampler) UpdatePeak(used int64) (peak int64) {
	if used > s.peak.Load() {
		s.peakTime.Store(s.clock.Now().Unix())
	}
	return storeMax(&s.peak, used)
}

// PeakTime returns when the highest memory usage was recorded, in Unix seconds.
func (s *Sampler) PeakTime() int64 { return s.peakTime.Load() }

// storeMax atomically raises peak to n if n is greater, and returns the resulting value.
func storeMax(peak *atomic.Int64, n int64) int64 {
	for {
		before := peak.Load()
		if n <= before {
			return before
		}
		if peak.CompareAndSwap(before, n) {
			return n
		}
	}
}

// HeapBytes returns the size of the objects on the Go heap. It excludes shard records, which are stored off the heap.
func HeapBytes() int64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
