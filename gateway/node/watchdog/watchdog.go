// Package watchdog detects event loops and shards that make no progress.
package watchdog

import (
	"fmt"
	"log/slog"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/config"
)

const (
	// probeInterval is how often the watchdog probes each event loop and shard. The setting stall-timeout, which is in
	// seconds, counts these intervals.
	probeInterval = time.Second
	// stallWarningIntervals is the number of intervals after which a blocked node reports itself as not ready.
	stallWarningIntervals = 5
	// expensiveWorkFactor multiplies stall-timeout for a shard that has announced expensive work. A failover would not
	// help, because the client's retry would occupy the promoted replica for just as long.
	expensiveWorkFactor = 30
)

// Watchdog probes the event loops and shards of a node. It posts a function to each of them and checks that the
// function runs, so it adds no cost to commands. It counts its own ticks instead of reading a clock, so that a pause of
// the whole process is not blamed on an individual loop.
type Watchdog struct {
	shards   *shardtable.Table
	clock    *clock.Clock
	settings *config.Store
	log      *slog.Logger
	stop     chan struct{}
	stall    atomic.Pointer[cluster.Stall]

	probes  map[string]*probe // keyed by the name of the loop or shard
	worst   string            // name of the probe that has waited longest, as of this tick
	waited  int               // number of intervals that the worst probe has waited
	blocked int               // the longest wait in intervals, after division by expensiveWorkFactor where that applies
}

// probe tracks the function that was last posted to a loop or shard. At most one is outstanding.
type probe struct {
	pending  atomic.Bool
	waited   int
	progress uint64 // see shard.Handle.Progress
}

// Loops lists a group of event loops. It is called before each round of probes.
type Loops func() []eventloop.PostFunc

// New returns a watchdog for a node's shards. log may be nil.
func New(shards *shardtable.Table, c *clock.Clock, settings *config.Store, log *slog.Logger) *Watchdog {
	return &Watchdog{
		shards: shards, clock: c, settings: settings, log: log, stop: make(chan struct{}), probes: map[string]*probe{},
	}
}

// Start starts watching the shards and the given event loops. replication may be nil. The watchdog has its own
// goroutine, because an actor that runs the messages of shards can be blocked together with them.
//
// A stall does not time out while shared reports that the other nodes have its cause too.
func (w *Watchdog) Start(clients, replication Loops, shared func() bool) {
	go w.run(clients, replication, shared)
}

// Stall returns the latest finding. It is the zero value while the node is making progress. It may be called from any
// goroutine.
func (w *Watchdog) Stall() cluster.Stall {
	if stall := w.stall.Load(); stall != nil {
		return *stall
	}
	return cluster.Stall{}
}

// Stop stops the watchdog. It does not wait, because a probe may be running on a blocked shard.
func (w *Watchdog) Stop() { close(w.stop) }

func (w *Watchdog) run(clients, replication Loops, shared func() bool) {
	ticker := w.clock.NewSharedTicker(probeInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			w.probeAll(clients, replication)
			w.publish(shared())
		case <-w.stop:
			return
		}
	}
}

func (w *Watchdog) probeAll(clients, replication Loops) {
	w.worst, w.waited, w.blocked = "", 0, 0
	for i, post := range clients() {
		w.probe("event loop "+strconv.Itoa(i), 0, false, post)
	}
	if replication != nil {
		for _, post := range replication() {
			w.probe("the replication event loop", 0, false, post)
		}
	}
	for i, h := range w.shards.Local() {
		w.probe("shard "+strconv.Itoa(i), h.Progress(), h.IsSlow(), func(f func()) bool {
			h.Ping(f)
			return true
		})
	}
}

// probe checks one loop or shard. A change in progress shows that it is not stalled, however long its queue is.
func (w *Watchdog) probe(name string, progress uint64, expensive bool, post eventloop.PostFunc) {
	p := w.probes[name]
	if p == nil {
		p = &probe{}
		w.probes[name] = p
	}
	if progress != p.progress {
		p.progress, p.waited = progress, 0
	}
	if p.pending.Swap(true) {
		if p.waited++; p.waited > w.waited {
			w.worst, w.waited = name, p.waited
		}
		blocked := p.waited
		if expensive {
			blocked /= expensiveWorkFactor
		}
		w.blocked = max(w.blocked, blocked)
		return
	}
	p.waited = 0
	if done := func() { p.pending.Store(false) }; !post(done) {
		done()
	}
}

// publish exposes the result of this tick to /ready, the heartbeats and the log.
func (w *Watchdog) publish(shared bool) {
	timeout, _ := strconv.Atoi(w.settings.Value("stall-timeout")) // Config validation only accepts integers.
	var stall cluster.Stall
	if timedOut := timeout > 0 && w.blocked >= timeout && !shared; timedOut || w.waited >= stallWarningIntervals {
		description := fmt.Sprintf("%s has made no progress for %d s", w.worst, w.waited)
		stall = cluster.Stall{Description: description, TimedOut: timedOut}
	}
	prev := w.Stall()
	w.stall.Store(&stall)
	switch log := w.log; {
	case log == nil:
	case stall.TimedOut && !prev.TimedOut:
		log.Error("node stalled beyond stall-timeout; failing over if possible",
			"blocked", w.worst, "seconds", w.waited)
	case stall.Description != "" && prev.Description == "":
		log.Warn("node is stalled and not ready", "blocked", w.worst, "seconds", w.waited)
	case stall.Description == "" && prev.Description != "":
		log.Warn("node is making progress again")
	}
}
