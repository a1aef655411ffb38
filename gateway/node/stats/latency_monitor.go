package stats

import (
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/clock"
)

// LatencyEvent is a kind of operation that the LATENCY command monitors for spikes.
type LatencyEvent uint8

// The supported events. Redis has additional events for forks and file I/O.
const (
	CommandEvent       LatencyEvent = iota // a client command, timed as for SLOWLOG
	EvictionCycleEvent                     // evicting keys until enough memory is free or the time limit is reached
	EvictionDelEvent                       // evicting a single key
	eventCount
)

// EventNames holds the Redis name of each LatencyEvent.
var EventNames = [eventCount]string{"command", "eviction-cycle", "eviction-del"}

// LatencyMonitor records this node's latency spikes for LATENCY. It is safe for concurrent use.
type LatencyMonitor struct {
	clock  *clock.Clock
	mu     sync.Mutex
	events [eventCount]LatencyHistory
}

// LatencyHistory holds an event's highest latency for each second in which it reached latency-monitor-threshold.
type LatencyHistory struct {
	Spikes []Spike // oldest first
	Worst  int64   // highest latency since the last reset, in milliseconds
}

// Spike is the highest latency within one second.
type Spike struct{ Second, Millis int64 } // Second is a Unix time

// MaxSpikes is the number of spikes retained per event, as in Redis.
const MaxSpikes = 160

// Record records the duration of an event that has just ended, if it is at least threshold milliseconds. A threshold of
// 0 disables recording.
func (l *LatencyMonitor) Record(e LatencyEvent, took time.Duration, threshold int64) {
	millis := took.Milliseconds()
	if threshold == 0 || millis < threshold {
		return
	}
	now := l.clock.Now().Unix()
	l.mu.Lock()
	defer l.mu.Unlock()
	h := &l.events[e]
	h.Worst = max(h.Worst, millis)
	if n := len(h.Spikes); n > 0 && h.Spikes[n-1].Second == now {
		h.Spikes[n-1].Millis = max(h.Spikes[n-1].Millis, millis)
		return
	}
	if len(h.Spikes) == MaxSpikes {
		h.Spikes = append(h.Spikes[:0], h.Spikes[1:]...)
	}
	h.Spikes = append(h.Spikes, Spike{now, millis})
}

// History returns a copy of an event's history.
func (l *LatencyMonitor) History(e LatencyEvent) LatencyHistory {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := l.events[e]
	h.Spikes = append([]Spike(nil), h.Spikes...)
	return h
}

// Reset clears an event's history and reports whether it contained any spikes.
func (l *LatencyMonitor) Reset(e LatencyEvent) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	hadSpikes := len(l.events[e].Spikes) > 0
	l.events[e] = LatencyHistory{}
	return hadSpikes
}
