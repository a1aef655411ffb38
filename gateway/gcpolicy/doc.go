// Package gcpolicy tunes Go's garbage collector for a node.
//
// Strings, small collections and the tables of large collections live in the shards' arenas, which the collector does
// not see. Long lists and large strings are on the Go heap. The heap may therefore be a few megabytes or most of the
// process. By default, Go allows as much garbage as there is live data. This package instead allows a fixed amount,
// which makes collections rare on a small heap, plus a quarter of the live heap, which bounds the waste on a large one.
//
// Garbage that is not followed by allocations, such as a flushed database, would never be collected on a quiet node.
// The Tuner therefore forces a collection if commands have been served since the last one. The interval depends on how
// long the last forced collection took and how much it freed.
//
// When a node becomes idle after a burst, its spare heap memory is returned to the operating system, along with the
// pages of the executable that only startup or the burst touched. See executablePages.
//
// Setting GOGC in the environment disables all of this.
package gcpolicy
