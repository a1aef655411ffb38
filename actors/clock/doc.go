// Package clock gives each node its own time, so that several nodes in one process can disagree about it.
//
// A Clock provides four things:
//
//   - The wall-clock time, for every reading that is stored, sent to another node or shown to a client.
//   - The lease time. Unlike Go's monotonic clock, it includes time during which the machine was suspended. It cannot
//     detect that a virtual machine was paused together with all of its clocks.
//   - The ID of the machine's current boot.
//   - The tickers that drive the node's periodic work.
//
// Duration measurements, timeouts and connection deadlines use package time directly, because simulations run inside
// testing/synctest, where package time is already virtual. A reading from package time must never be compared with a
// reading from a Clock. Convert it with Clock.WallAt or Clock.ElapsedAt first.
//
// System returns the operating system's clock. Simulated lets a test skew, drift and pause a node's clock.
package clock
