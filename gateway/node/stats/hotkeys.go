package stats

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/shard/command"
)

// This file finds the keys that consume the most time. Fast commands (see isFast) are sampled at random, regardless of
// their position in a pipeline, and each sample is weighted by the command's average latency. Other commands are timed
// on every call, so their samples use the measured time.

// hotKeySampler holds the samples that an event loop has collected since it last reported to the node.
type hotKeySampler struct {
	untilNextSample int    // fast commands to skip before the next sample
	names           []byte // the sampled keys, concatenated
	samples         []keySample
	keys            []command.KeyPos // scratch space for the key positions of one command
	top             Top
	lastReport      time.Time
}

type keySample struct {
	end   int           // end offset of the key in names
	id    int           // command ID
	took  time.Duration // 0 if the call was not timed, in which case the command's average is used
	calls float64       // number of calls that the sample represents
}

const (
	// fastSampleRatio is the average number of fast commands per sample. Looking up a sampled key among the tracked
	// keys takes about 50 ns.
	fastSampleRatio = 64
	// timedSampleRatio is the average number of individually timed commands per sample.
	timedSampleRatio = 8
	// hotKeyReportInterval is how often an event loop reports its samples to the node.
	hotKeyReportInterval = 100 * time.Millisecond
	// Keys of largeArgBytes or more are not sampled, because a shard may have taken ownership of such a large
	// argument's memory.
	largeArgBytes = 1 << 10
)

// AdvanceHotKeySampler counts a call that is not timed individually, and reports whether to pass it to SampleFastKey.
func (l *Loop) AdvanceHotKeySampler() bool {
	l.hot.untilNextSample--
	return l.hot.untilNextSample < 0
}

// SampleFastKey records a sample for a fast command and chooses when to take the next one.
func (l *Loop) SampleFastKey(info *command.Info, args [][]byte) {
	l.hot.untilNextSample = 1 + rand.IntN(2*fastSampleRatio-1)
	l.hot.add(info, args, 0, fastSampleRatio)
}

// SampleTimedKey records a sample for a timed command with probability 1/timedSampleRatio.
func (l *Loop) SampleTimedKey(info *command.Info, args [][]byte, took time.Duration) {
	if rand.IntN(timedSampleRatio) == 0 {
		l.hot.add(info, args, took, timedSampleRatio)
	}
}

func (h *hotKeySampler) add(info *command.Info, args [][]byte, took time.Duration, calls float64) {
	keyPos := info.KeyPos
	if keyPos <= 0 && len(args) <= maxFastArgs { // for a multi-key command, sample one key at random
		if keys, err := command.Keys(info, args, h.keys[:0]); err == nil && len(keys) > 0 {
			h.keys, keyPos = keys, keys[rand.IntN(len(keys))].Pos
		}
	}
	if keyPos > 0 && keyPos < len(args) && len(args[keyPos]) < largeArgBytes {
		h.names = append(h.names, args[keyPos]...)
		h.samples = append(h.samples, keySample{len(h.names), info.ID, took, calls})
	}
}

// aggregate sums the samples of an iteration, and reports the sums to the node every hotKeyReportInterval.
func (h *hotKeySampler) aggregate(metrics *CommandMetrics, now time.Time) {
	from := 0
	for _, k := range h.samples {
		if k.took == 0 {
			k.took = metrics.byID[k.id].average()
		}
		h.top.Add(h.names[from:k.end], k.calls*float64(k.took), k.calls)
		from = k.end
	}
	h.names, h.samples = h.names[:0], h.samples[:0]
	if now.Sub(h.lastReport) > hotKeyReportInterval {
		h.lastReport = now
		metrics.HotKeys.mu.Lock()
		metrics.HotKeys.top.Merge(&h.top)
		metrics.HotKeys.mu.Unlock()
		h.top.Clear()
	}
}

// hotKeyHistorySeconds is how long hot keys are retained.
const hotKeyHistorySeconds = 600

// minRareKeyBusy is the command time, in seconds per second, that makes a key hot even if it has no more calls than one
// sample represents.
const minRareKeyBusy = 0.1

// HotKeys records, for each second, the keys on which this node's clients spent the most time.
type HotKeys struct {
	mu      sync.Mutex
	top     Top         // the current second
	history []hotSecond // oldest first
}

type hotSecond struct {
	at  int64 // Unix time at which the second ended
	top Top
}

// Between returns the hot keys between two Unix times, hottest first. busy is the command time spent on all keys, in
// seconds per elapsed second.
func (h *HotKeys) Between(from, to int64) (keys []HotKey, busy float64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var sum Top
	seconds := 0.0
	for i := range h.history {
		if s := &h.history[i]; s.at >= from && s.at <= to {
			sum.Merge(&s.top)
			seconds++
		}
	}
	sum = sum.Significant()
	// On a quiet node, a single sample can be a large share of the time although its key was used only once.
	keys = slices.DeleteFunc(sum.List(seconds), func(k HotKey) bool {
		return k.Calls <= fastSampleRatio/seconds && k.Busy < minRareKeyBusy
	})
	return keys, sum.Nanos() / 1e9 / max(seconds, 1)
}

// closeSecond moves the current second into the history. at is the Unix time at which it ended.
func (h *HotKeys) closeSecond(at int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.history = append(h.history[max(0, len(h.history)+1-hotKeyHistorySeconds):], hotSecond{at, h.top.Significant()})
	h.top.Clear()
}
