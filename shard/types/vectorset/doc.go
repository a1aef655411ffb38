// Package vectorset implements the vector set commands of Redis 8.8. A vector set maps names to vectors of one
// dimension, each with optional attributes in JSON, and finds the elements that are most similar to a given vector.
//
// A vector set is always a large value, which wraps an hnsw.Graph. Its elements and its edges are logged, replicated
// and moved one by one, so a replica never repeats a search; see parts.go. A key never holds a set without elements. As
// in Redis, the commands publish no keyspace events.
package vectorset
