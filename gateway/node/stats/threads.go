package stats

import "sync/atomic"

// MaxThreads is the number of event loops that have their own ThreadCounters. It is Redis's limit on io-threads. Any
// further loops share counters, which matters only to the portable driver, where every connection has its own loop.
const MaxThreads = 128

// ThreadCounters holds the counters of one event loop, which INFO calls an I/O thread.
type ThreadCounters struct {
	Clients atomic.Int64
	// Reads counts the batches of input that sessions have received, and Writes the batches of replies that they have
	// produced. Each batch normally takes one system call.
	Reads, Writes atomic.Uint64
	_             [40]byte // avoids false sharing
}

// Threads returns the counters of the event loops, in the order in which the loops were started.
func (c *Counters) Threads() []ThreadCounters { return c.threads[:min(c.loops.Load(), MaxThreads)] }

// ReadsAndWrites returns the sums over all event loops.
func (c *Counters) ReadsAndWrites() (reads, writes uint64) {
	threads := c.Threads()
	for i := range threads {
		reads, writes = reads+threads[i].Reads.Load(), writes+threads[i].Writes.Load()
	}
	return reads, writes
}
