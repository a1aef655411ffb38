// Package evict keeps a pool of the best eviction candidates among the keys that a node has sampled.
package evict
