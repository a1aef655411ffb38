package session

import (
	"sync"
	"time"
)

// Event is something of which LATENCY tells when it took long.
type LatencyEvent uint8

// The events. Redis has others, of forks and files.
const (
	CommandEvent       LatencyEvent = iota // a client's command, timed as for SLOWLOG
	EvictionCycleEvent                     // to evict keys until there is room, or until the time for that is over
	EvictionDelEvent                       // to evict one key
	eventCount
)

// EventNames are Redis's.
var EventNames = [eventCount]string{"command", "eviction-cycle", "eviction-del"}

// Latency is what LATENCY tells of this node.
type LatencyMonitor struct {
	mu     sync.Mutex
	events [eventCount]LatencyHistory
}

// History has the slowest of an event in each second in which one took longer than latency-monitor-threshold.
type LatencyHistory struct {
	Spikes []Spike // oldest first
	Worst  int64   // milliseconds, since the last reset
}

// Spike is the slowest of a second.
type Spike struct{ Second, Millis int64 } // Second is Unix time

// MaxSpikes is how many are kept, as in Redis.
const MaxSpikes = 160

// Note notes how long an event took that has just ended, if that is as long as threshold, which is in milliseconds; 0:
// nothing is noted.
func (l *LatencyMonitor) Record(e LatencyEvent, took time.Duration, threshold int64) {
	millis := took.Milliseconds()
	if threshold == 0 || millis < threshold {
		return
	}
	now := time.Now().Unix()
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

// History returns a copy of what is kept of an event.
func (l *LatencyMonitor) History(e LatencyEvent) LatencyHistory {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := l.events[e]
	h.Spikes = append([]Spike(nil), h.Spikes...)
	return h
}

// Reset forgets an event, and tells whether there was anything.
func (l *LatencyMonitor) Reset(e LatencyEvent) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	hadSpikes := len(l.events[e].Spikes) > 0
	l.events[e] = LatencyHistory{}
	return hadSpikes
}
