package session

import (
	"runtime/metrics"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/gateway/stats"
)

// sampleCount is the number of samples over which rates are averaged, as in Redis. At ten samples per second, this
// covers the last 1.5 seconds.
const sampleCount = 16

// Samples holds the measurements that a node takes of itself a few times per second.
type Samples struct {
	peak           atomic.Int64
	unread, unsent atomic.Int64 // see Buffers

	mu   sync.Mutex
	ring [sampleCount]sample
	next int // index of the oldest sample in ring, which is overwritten next

	History    stats.History
	ShardRates stats.Rates // commands per second, by shard
	Survey     Surveyor

	DiskUsage  atomic.Int64 // usage of the log's disk in thousandths; probed outside the event loops
	CertExpiry atomic.Int64 // expiry of the node's certificate in Unix milliseconds; probed outside the event loops

	RecentLog *stats.LogBuffer // recent lines of the node's log, or nil if they are not retained
	previous  counterSnapshot
}

// sample holds the counter values at a point in time, given in Unix milliseconds.
type sample struct {
	at                int64
	commands, in, out uint64
}

// Rates holds per-second rates of commands, bytes read and bytes written.
type Rates struct{ Commands, In, Out float64 }

// Sample measures memory usage and rates. It is called a few times per second. now is in Unix milliseconds.
func (srv *Server) Sample(now int64) {
	if srv.Env.Memory.Limited() {
		srv.recountClientMemory()
	}
	srv.Samples.Peak(srv.UsedMemory())
	srv.Samples.add(sample{now, srv.Stats.Commands.Load(), srv.Stats.NetIn.Load(), srv.Stats.NetOut.Load()})
	if now/1000 != srv.Samples.previous.at/1000 {
		srv.recordHistory(now)
	}
}

// counterSnapshot holds the values of the counters whose rates History records, at a time in Unix milliseconds.
type counterSnapshot struct {
	at     int64
	counts [stats.NumMetrics]float64 // set only for the measures that are cumulative counters
	took   [stats.NumBuckets]uint64
}

// recordHistory adds the activity since its previous call to the history.
func (srv *Server) recordHistory(now int64) {
	srv.Metrics.HotKeys.closeSecond(now / 1000)
	st := &srv.Stats
	system, user := stats.CPUTimes()
	next, before := counterSnapshot{at: now}, &srv.Samples.previous
	next.counts = [stats.NumMetrics]float64{
		stats.Commands: float64(st.Commands.Load()), stats.Reads: float64(srv.Metrics.readCount(srv.Table)), stats.Errors: float64(st.Errors.Load()),
		stats.BytesIn: float64(st.NetIn.Load()), stats.BytesOut: float64(st.NetOut.Load()), stats.CPU: (system + user).Seconds(),
	}
	ran := make([]uint64, len(srv.Env.Shards))
	for i, h := range srv.Env.Shards {
		ran[i] = h.Engine.CommandCount.Load()
	}
	srv.Samples.ShardRates.Update(ran, float64(max(now-before.at, 1))/1000)
	m := stats.Sample{}
	for i, n := range next.counts { // a counter that has decreased was reset, so count from zero
		if n < before.counts[i] {
			before.counts[i] = 0
		}
		m.Values[i] = float32((n - before.counts[i]) * 1000 / float64(max(now-before.at, 1)))
	}
	m.Values[stats.Memory], m.Values[stats.Clients] = float32(srv.Env.Memory.Used()), float32(srv.ClientCount())
	next.took = srv.Metrics.LatencyCounts()
	for i := range m.Latency {
		m.Latency[i] = uint32(next.took[i] - min(before.took[i], next.took[i]))
	}
	if before.at != 0 {
		srv.Samples.History.Add(now/1000, &m)
	}
	*before = next
}

func (s *Samples) add(now sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ring[s.next] = now
	s.next = (s.next + 1) % sampleCount
}

// Rates returns the average rates since the oldest sample. They are close to zero just after startup or a counter
// reset.
func (s *Samples) Rates() Rates {
	s.mu.Lock()
	defer s.mu.Unlock()
	first, last := &s.ring[s.next], &s.ring[(s.next+sampleCount-1)%sampleCount]
	rate := func(from, to uint64) float64 {
		return float64(max(int64(to-from), 0)) * 1000 / float64(max(last.at-first.at, 1))
	}
	return Rates{rate(first.commands, last.commands), rate(first.in, last.in), rate(first.out, last.out)}
}

// Buffers returns the largest unread input and unsent output of any client, in bytes, as of the last recount.
func (s *Samples) Buffers() (unread, unsent int64) { return s.unread.Load(), s.unsent.Load() }

// Peak records a memory usage and returns the highest usage recorded so far.
func (s *Samples) Peak(used int64) (peak int64) { return storeMax(&s.peak, used) }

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
