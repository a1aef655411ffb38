// Package clock measures elapsed time for leases. Unlike Go's monotonic clock, it includes time during which the
// machine was suspended. It cannot detect that a virtual machine was paused together with all of its clocks.
package clock
