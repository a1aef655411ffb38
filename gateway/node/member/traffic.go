package member

import (
	"sync"
	"time"

	"github.com/troupedb/troupe/coordinator/cluster/placement"
	"github.com/troupedb/troupe/coordinator/cluster/slownode"
)

const (
	// trafficPeriod is the time over which the rates in a heartbeat are measured.
	trafficPeriod = time.Second
	// busySamples is the approximate number of ticks over which the busy share of the event loops is averaged. Its
	// standard deviation is then 0.02 at a share of 0.9.
	busySamples = 100
)

// trafficMeter holds the node's latest traffic.
type trafficMeter struct {
	mu     sync.Mutex
	latest placement.Traffic
	since  time.Time // the start of the current period
	busy   float64
	cpu    cpuMeter
}

// SampleTraffic must be called at every tick, with the result of eventloop.Working.
func (m *Member) SampleTraffic(working, loops int) {
	t, linked := &m.traffic, m.opts.Linked
	t.mu.Lock()
	defer t.mu.Unlock()
	t.busy += (float64(working)/float64(max(1, loops)) - t.busy) / busySamples
	elapsed := time.Since(t.since)
	if elapsed < trafficPeriod {
		return
	}
	millis := elapsed.Milliseconds()
	t.since, t.latest = time.Now(), placement.Traffic{
		CommandsPerSec: int64(m.opts.Samples.Throughput().Commands),
		LinkedPerSec:   linked.Count.Swap(0) * 1000 / millis,
		WaitingPercent: linked.WaitingMillis.Swap(0) * 100 / millis,
		LongPercent:    linked.LongMillis.Swap(0) * 100 / millis,
		Loops:          int64(loops), BusyPercent: int64(100 * t.busy),
	}
}

func (t *trafficMeter) read() placement.Traffic {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.latest
}

// cpuLimitInterval is how often the CPU limit is read again, because a container can be resized.
const cpuLimitInterval = time.Minute

// cpuMeter measures the process's use of its processors. Heartbeats drive it, because the ticks of an overloaded node
// can be late.
type cpuMeter struct {
	since, limitReadAt time.Time
	timeUsed           time.Duration // at since
	used, limit        int64         // in millicores
}

// vitals returns the measurements that tell a slow node from a busy one.
func (m *Member) vitals() slownode.Vitals {
	m.traffic.mu.Lock()
	defer m.traffic.mu.Unlock()
	cpu, now, traffic := &m.traffic.cpu, time.Now(), m.opts.Samples.Throughput()
	if elapsed := now.Sub(cpu.since); elapsed >= trafficPeriod {
		timeUsed := m.opts.CPUTime()
		cpu.since, cpu.timeUsed, cpu.used = now, timeUsed, (timeUsed-cpu.timeUsed).Microseconds()/elapsed.Milliseconds()
	}
	if now.Sub(cpu.limitReadAt) >= cpuLimitInterval {
		cpu.limitReadAt, cpu.limit = now, m.opts.Millicores()
	}
	v := slownode.Vitals{
		UsedMillicores: cpu.used, Millicores: cpu.limit, ClientBytesPerSec: int64(traffic.In + traffic.Out),
	}
	if journal := m.opts.Journal; journal != nil {
		v.DiskMillis, v.Checkpointing = journal.CommitDelay().Latest.Milliseconds(), journal.Stats().Running
	}
	return v
}
