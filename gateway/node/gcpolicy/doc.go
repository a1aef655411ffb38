// Package gcpolicy tunes Go's garbage collector for a node.
//
// Strings, small collections and the tables of large collections live in the shards' arenas, which the collector does
// not see. Long lists and large strings are on the Go heap. The heap may therefore be anything from a few megabytes to
// most of the process's memory.
//
// By default, Go allows as much garbage as there is live data. This package instead allows a fixed amount plus a
// quarter of the live heap. The fixed amount makes collections rare on a small heap, and the proportional part bounds
// the waste on a large heap.
//
// Go collects only when the program allocates, so a quiet node would never reclaim garbage such as a flushed database.
// The Tuner therefore forces a collection periodically, provided that commands have been served since the last
// collection. The interval depends on how long the last forced collection took and how much it freed.
//
// When a node becomes idle after a burst, the Tuner returns spare heap memory to the operating system. It also releases
// the executable's pages, many of which were needed only during startup or the burst. See executablePages. Pooled
// buffers count as live data, so the Tuner drops the unused ones first; see trimSchedule.
//
// Setting GOGC in the environment disables all of this.
package gcpolicy
