//go:build !race

package cluster

// parallelTests is the number of tests that run concurrently. It is high because they mostly wait.
const parallelTests = "12"
