//go:build race

package cluster

// parallelTests is the number of tests that run concurrently. It is low because the race detector makes them CPU-bound.
const parallelTests = "3"
