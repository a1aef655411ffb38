package session

import (
	"runtime/metrics"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/gateway/stats"
)

// sampleCount is over how many samples rates are averaged, as in Redis: with ten a second, over
// the last second and a half.
const sampleCount = 16

// Samples are what a node measures of itself a few times a second.
type Samples struct {
	peak           atomic.Int64
	unread, unsent atomic.Int64 // see Buffers

	mu   sync.Mutex
	ring [sampleCount]sample
	next int // the oldest of ring, which the next one replaces

	History    stats.History
	ShardRates stats.Rates // commands of each shard
	Survey     Surveyor

	DiskUsage  atomic.Int64 // which part of the disk of the log is used, in thousandths
	CertExpiry atomic.Int64 // when the node's certificate expires, in Unix milliseconds

	RecentLog *stats.LogBuffer // of the node's log, nil: nobody remembers them
	previous  counterSnapshot
}

// sample is how far the counters were at a time in Unix milliseconds.
type sample struct {
	at                int64
	commands, in, out uint64
}

// Rates are what happens in a second: commands, and bytes read and written.
type Rates struct{ Commands, In, Out float64 }

// Sample measures memory and rates. It is called a few times a second. now is in Unix
// milliseconds.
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

// counted is how far the counters were whose growth History has, at a time in Unix milliseconds.
type counterSnapshot struct {
	at     int64
	counts [stats.NumMetrics]float64 // of what is measured by its growth
	took   [stats.NumBuckets]uint64
}

// remember adds to the history what has happened since it was called before.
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
	for i, n := range next.counts { // a counter that was reset has grown from zero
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

// Rates returns the averages since the oldest of the samples: next to nothing right after a
// start or a reset of the counters.
func (s *Samples) Rates() Rates {
	s.mu.Lock()
	defer s.mu.Unlock()
	first, last := &s.ring[s.next], &s.ring[(s.next+sampleCount-1)%sampleCount]
	rate := func(from, to uint64) float64 {
		return float64(max(int64(to-from), 0)) * 1000 / float64(max(last.at-first.at, 1))
	}
	return Rates{rate(first.commands, last.commands), rate(first.in, last.in), rate(first.out, last.out)}
}

// Buffers returns the most bytes that a client had unread and unsent when all were looked at last.
func (s *Samples) Buffers() (unread, unsent int64) { return s.unread.Load(), s.unsent.Load() }

// Peak raises the peak to used, if it is above, and returns it.
func (s *Samples) Peak(used int64) (peak int64) { return storeMax(&s.peak, used) }

// raise sets most to n, if that is more, and returns it.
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

// HeapBytes returns what Go's heap holds in objects; the records of the shards are not in it.
func HeapBytes() int64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
