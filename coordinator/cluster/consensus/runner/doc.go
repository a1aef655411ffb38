// Package runner drives a consensus.RaftMember on a single goroutine with a bounded inbox and a ticker. It saves the
// node's output to the write-ahead log, sends its messages through a callback, and returns the outcomes of requests to
// their callers.
package runner
