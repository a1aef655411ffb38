package data

import "sync"

const (
	// maxReadCacheBytes limits the memory of a ReadCache.
	maxReadCacheBytes = 16 << 20
	// cacheEntryBytes estimates the fixed part of an entry's memory.
	cacheEntryBytes = 256
)

// ReadCache holds what reads have computed from values, such as a sorted t-digest. It is emptied when it is full. It is
// safe for concurrent use.
type ReadCache struct {
	mu      sync.RWMutex
	entries map[uint64]cacheEntry
	bytes   int
}

type cacheEntry struct {
	result any
	bytes  int
}

// Get returns the result that has the given ID, or nil.
func (c *ReadCache) Get(id uint64) any {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.entries[id].result
}

// Put adds or replaces a result of the given size.
func (c *ReadCache) Put(id uint64, result any, bytes int) {
	entry := cacheEntry{result, cacheEntryBytes + bytes}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes += entry.bytes - c.entries[id].bytes
	if c.entries == nil || c.bytes > maxReadCacheBytes {
		c.entries, c.bytes = map[uint64]cacheEntry{}, entry.bytes
	}
	c.entries[id] = entry
}
