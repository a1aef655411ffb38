// Package figures keeps what a node has done, second by second, and adds up what several nodes have.
// The console, `troupe top` and alerts read it; it only looks at counters that are there anyway.
package stats
