package session

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/shard/command"
)

// Which keys take most time. Of quick commands a few are picked by chance, wherever they stand in a pipeline, and count
// with what such a command takes on average; others are timed in any case, and count as they are.

// hotKeys are what a loop has found since it told the node last.
type hotKeySampler struct {
	untilNextSample int    // quick commands until the next is picked
	names           []byte // of samples, one after the other
	samples         []keySample
	keys            []command.KeyPos // room for those of one command
	top             stats.Top
	lastReport      time.Time
}

type keySample struct {
	end   int // in names
	id    int // of the command
	took  time.Duration
	calls float64 // that it stands for
}

const (
	// PickOne is of how many quick commands one is picked, on average. To find its key among those that are watched takes 50 ns.
	FastSampleRatio = 64
	// noteOne is the same of those that are timed.
	timedSampleRatio = 8
	// tellEvery is how often a loop tells.
	hotKeyReportInterval = 100 * time.Millisecond
	// largeWord is from which size on a shard may have taken over a word.
	largeArgBytes = 1 << 10
)

// pick notes a quick command, and chooses the next.
func (h *hotKeySampler) sampleFast(info *command.Info, args [][]byte) {
	h.untilNextSample = 1 + rand.IntN(2*FastSampleRatio-1)
	h.add(info, args, 0, FastSampleRatio)
}

// note notes some of the commands that have been timed.
func (h *hotKeySampler) sampleTimed(info *command.Info, args [][]byte, took time.Duration) {
	if rand.IntN(timedSampleRatio) == 0 {
		h.add(info, args, took, timedSampleRatio)
	}
}

func (h *hotKeySampler) add(info *command.Info, args [][]byte, took time.Duration, calls float64) {
	at := info.KeyPos
	if at <= 0 && len(args) <= maxFastArgs { // of several keys one stands for all, by chance
		if keys, err := command.Keys(info, args, h.keys[:0]); err == nil && len(keys) > 0 {
			h.keys, at = keys, keys[rand.IntN(len(keys))].Pos
		}
	}
	if at > 0 && at < len(args) && len(args[at]) < largeArgBytes {
		h.names = append(h.names, args[at]...)
		h.samples = append(h.samples, keySample{len(h.names), info.ID, took, calls})
	}
}

// weigh adds up the samples of a turn, and tells the node now and then.
func (h *hotKeySampler) aggregate(s *CommandMetrics, now time.Time) {
	from := 0
	for _, k := range h.samples {
		if k.took == 0 {
			k.took = s.byID[k.id].average()
		}
		h.top.Add(h.names[from:k.end], k.calls*float64(k.took), k.calls)
		from = k.end
	}
	h.names, h.samples = h.names[:0], h.samples[:0]
	if now.Sub(h.lastReport) > hotKeyReportInterval {
		h.lastReport = now
		s.HotKeys.mu.Lock()
		s.HotKeys.top.Merge(&h.top)
		if t := s.HotKeys.tracking; t.Active(now) {
			t.top.Merge(&h.top)
		}
		s.HotKeys.mu.Unlock()
		h.top.Clear()
	}
}

// hotSeconds is for how many seconds hot keys are remembered.
const hotKeyHistorySeconds = 600

// HotKeys are the keys that have taken most time of this node's clients, second by second.
type HotKeys struct {
	mu       sync.Mutex
	top      stats.Top    // of this second
	history  []hotSecond  // the latest last
	tracking *HotTracking // nil: nobody has said HOTKEYS START
}

type hotSecond struct {
	at  int64 // Unix time of its end
	top stats.Top
}

// Between returns the hot keys from one Unix time to another, the hottest first, and how many seconds a second all keys took.
func (h *HotKeys) Between(from, to int64) (keys []stats.HotKey, busy float64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var sum stats.Top
	seconds := 0.0
	for i := range h.history {
		if s := &h.history[i]; s.at >= from && s.at <= to {
			sum.Merge(&s.top)
			seconds++
		}
	}
	sum = sum.Significant()
	return sum.List(seconds), sum.Nanos() / 1e9 / max(seconds, 1)
}

// second ends a second, at a Unix time.
func (h *HotKeys) closeSecond(at int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.history = append(h.history[max(0, len(h.history)+1-hotKeyHistorySeconds):], hotSecond{at, h.top.Significant()})
	h.top.Clear()
}

// HotTracking is the time from HOTKEYS START to STOP. It only adds up samples that are taken in any case.
type HotTracking struct {
	Began, Until time.Time
	Count        int // of keys that are asked for
	top          stats.Top
}

// Active tells whether it goes on; t may be nil.
func (t *HotTracking) Active(now time.Time) bool { return t != nil && now.Before(t.Until) }

// Keys returns the keys, with Busy in seconds, and how many seconds all keys took.
func (t *HotTracking) Keys() ([]stats.HotKey, float64) { return t.top.List(1), t.top.Nanos() / 1e9 }

// Track replaces the tracking, nil if there is none, by what f returns. Only f may use it.
func (h *HotKeys) UpdateTracking(f func(*HotTracking) *HotTracking) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.tracking = f(h.tracking)
}
