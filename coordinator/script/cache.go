package script

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/reply"
)

// Limits of a node's script cache. The size of a script is the length of its text plus entryOverhead.
const (
	// MaxEvalScripts and MaxEvalBytes bound the scripts that were sent only with EVAL. As in Redis 7.4, the least
	// recently used one is evicted to make room.
	MaxEvalScripts = 500
	MaxEvalBytes   = 16 << 20
	// MaxLoadedBytes bounds the scripts from SCRIPT LOAD, which are never evicted.
	MaxLoadedBytes = 32 << 20
	// MaxCodeBytes bounds the compiled code of all cached scripts. When the limit is reached, all compiled code is
	// dropped, and each script is recompiled on its next run.
	MaxCodeBytes = 32 << 20
	// entryOverhead estimates the memory used by an entry, its SHA1 and its slots in the two maps.
	entryOverhead = 256
)

var errCacheFull = reply.Error(fmt.Sprintf(
	"ERR Loaded scripts are limited to %d MiB in total. Use SCRIPT FLUSH to remove them, or pass changing values as "+
		"arguments",
	MaxLoadedBytes>>20))

// entry is a cached script.
type entry struct {
	sha, body string
	flags     Flags
	loaded    bool                     // from SCRIPT LOAD and never evicted; guarded by Cache.mu
	lastUsed  atomic.Uint64            // Cache.clock at its last use
	code      atomic.Pointer[compiled] // nil until it first runs on this node; written under Cache.mu
}

func (e *entry) size() int { return len(e.body) + entryOverhead }

// compiledCode returns the entry's code, or nil if e is nil or has not been compiled.
func (e *entry) compiledCode() *compiled {
	if e == nil {
		return nil
	}
	return e.code.Load()
}

// Cache holds a node's cached scripts. It is safe for concurrent use, and its zero value is an empty cache.
type Cache struct {
	// last is the result of the most recent lookup, since the same script is usually requested again. It is only
	// written under mu, so a concurrent lookup cannot restore a script that has been removed.
	last atomic.Pointer[entry]

	// compiling is held from a miss on a long script until its code is cached, so that concurrent requests for the
	// same script compile it only once. An event loop never waits for it.
	compiling sync.Mutex

	mu        sync.RWMutex
	bySHA     map[string]*entry
	byBody    map[string]*entry // used by EVAL, because a map hash is cheaper than SHA1
	evictable []*entry          // in insertion order
	// clock is the logical time for LRU eviction. It advances only when a script is added, because nothing is evicted
	// at any other time. Most lookups therefore find lastUsed up to date and need not write it.
	clock                             uint64
	evalBytes, loadedBytes, codeBytes int
	flushes                           uint64
	evicted                           int64
}

// CacheStats describes a Cache.
type CacheStats struct {
	Scripts int
	Bytes   int   // the total size of the scripts' text and compiled code
	Evicted int64 // scripts evicted since startup or ResetStats
}

// Stats returns the current statistics.
func (c *Cache) Stats() CacheStats {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return CacheStats{Scripts: len(c.bySHA), Bytes: c.evalBytes + c.loadedBytes + c.codeBytes, Evicted: c.evicted}
}

// ResetStats resets the count of evicted scripts.
func (c *Cache) ResetStats() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.evicted = 0
}

// Load compiles a script if it is not cached yet, pins it in the cache until the next Flush, and returns its SHA1. It
// must not be called on an event loop if CompilesSlowly is true. The error is a reply.Error.
func (c *Cache) Load(body []byte) (sha string, err error) {
	var code *compiled
	e := c.findBody(body)
	if e == nil {
		if e, err = newEntry(body); err != nil {
			return "", err
		}
		if code, err = compileScript(e.sha, e.body, scriptChunk); err != nil {
			return "", err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return e.sha, c.add(e, code, true)
}

// CompilesSlowly reports whether Load would take too long for an event loop.
func (c *Cache) CompilesSlowly(body []byte) bool {
	return len(body) > maxInlineCompile && c.findBody(body) == nil
}

// AddFromPeer caches a script that another node has accepted, without compiling it, and reports whether the cache now
// holds the script. If loaded is set, the script is pinned as it is by Load. The caller must obtain generation from
// Generation before it requests the script. If the cache has been flushed since then, the script is not added.
func (c *Cache) AddFromPeer(body []byte, generation uint64, loaded bool) bool {
	e := c.findBody(body)
	if e == nil {
		var err error
		if e, err = newEntry(body); err != nil {
			return false
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.flushes != generation {
		return false
	}
	// If pinning would exceed MaxLoadedBytes, add the script as evictable. It can be fetched again after eviction.
	return c.add(e, nil, loaded) == nil || c.add(e, nil, false) == nil
}

// Generation returns the number of times that the cache has been flushed.
func (c *Cache) Generation() uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.flushes
}

// Flush empties the cache. Running scripts are not affected.
func (c *Cache) Flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bySHA, c.byBody, c.evictable = nil, nil, nil
	c.evalBytes, c.loadedBytes, c.codeBytes = 0, 0, 0
	c.last.Store(nil)
	c.flushes++
}

// Exists reports whether the script with the given SHA1 is cached. The SHA1 is case-insensitive.
func (c *Cache) Exists(sha string) bool { return c.findSHA([]byte(sha)) != nil }

// Script returns the text and flags of the cached script with the given SHA1. The SHA1 is case-insensitive.
func (c *Cache) Script(sha []byte) (body string, flags Flags, ok bool) {
	e := c.findSHA(sha)
	if e == nil {
		return "", 0, false
	}
	return e.body, e.flags, true
}

// shaOf returns the hex-encoded SHA1 of text.
func shaOf(text []byte) string {
	sum := sha1.Sum(text)
	return hex.EncodeToString(sum[:])
}

// newEntry returns an entry that holds a copy of body and the flags from its shebang line. The error is a reply.Error.
func newEntry(body []byte) (*entry, error) {
	if len(body) > MaxScriptBytes {
		return nil, scriptError(tooLargeError(scriptSource))
	}
	e := &entry{sha: shaOf(body), body: string(body)}
	var err error
	e.flags, _, err = ReadShebang(e.body)
	return e, err
}

func (c *Cache) findBody(body []byte) *entry {
	if e := c.last.Load(); e != nil && e.body == string(body) {
		return e
	}
	if len(body) > MaxScriptBytes {
		return nil
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.touch(c.byBody[string(body)])
}

func (c *Cache) findSHA(sha []byte) *entry {
	var key [SHALength]byte
	if len(sha) != len(key) {
		return nil
	}
	for i := range key {
		key[i] = sha[i]
		if 'A' <= sha[i] && sha[i] <= 'Z' {
			key[i] += 'a' - 'A'
		}
	}
	if e := c.last.Load(); e != nil && e.sha == string(key[:]) {
		return e
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.touch(c.bySHA[string(key[:])])
}

// touch records the use of an entry, which may be nil, and returns it. The caller holds mu.
func (c *Cache) touch(e *entry) *entry {
	if e != nil {
		if e.lastUsed.Load() != c.clock {
			e.lastUsed.Store(c.clock)
		}
		c.last.Store(e)
	}
	return e
}

// add inserts a script if it is not cached yet, and attaches code to it if code is not nil. If loaded is set, it pins
// the script, and fails if that would exceed MaxLoadedBytes. The caller holds mu.
func (c *Cache) add(e *entry, code *compiled, loaded bool) error {
	existing := c.bySHA[e.sha]
	if existing != nil {
		e = existing
	} else {
		// Copy the entry, because e may have been removed from the cache earlier and still carry stale state.
		e = &entry{sha: e.sha, body: e.body, flags: e.flags}
	}
	switch {
	case loaded && !e.loaded:
		if c.loadedBytes+e.size() > MaxLoadedBytes {
			return errCacheFull
		}
		if existing != nil {
			c.removeEvictable(slices.Index(c.evictable, e))
		}
		e.loaded, c.loadedBytes = true, c.loadedBytes+e.size()
	case existing == nil:
		for len(c.evictable) >= MaxEvalScripts || c.evalBytes+e.size() > MaxEvalBytes {
			c.evict()
		}
		c.evictable, c.evalBytes = append(c.evictable, e), c.evalBytes+e.size()
	}
	if existing == nil {
		if c.bySHA == nil {
			c.bySHA, c.byBody = map[string]*entry{}, map[string]*entry{}
		}
		c.bySHA[e.sha], c.byBody[e.body] = e, e
		// Any script that is used after this point counts as more recent than the new entry.
		e.lastUsed.Store(c.clock + 1)
		c.clock += 2
		c.last.Store(nil)
	}
	c.attachCode(e, code)
	return nil
}

// removeEvictable removes entry i from the evictable list.
func (c *Cache) removeEvictable(i int) {
	c.evalBytes -= c.evictable[i].size()
	c.evictable = slices.Delete(c.evictable, i, i+1)
}

// evict removes the least recently used evictable script.
func (c *Cache) evict() {
	oldest := 0
	for i, e := range c.evictable {
		if e.lastUsed.Load() < c.evictable[oldest].lastUsed.Load() {
			oldest = i
		}
	}
	e := c.evictable[oldest]
	c.removeEvictable(oldest)
	c.dropCode(e)
	delete(c.bySHA, e.sha)
	delete(c.byBody, e.body)
	c.evicted++
}

// attachCode attaches compiled code to an entry that is in the cache. The caller holds mu.
func (c *Cache) attachCode(e *entry, code *compiled) {
	if code == nil || e.code.Load() != nil {
		return
	}
	if c.codeBytes+code.size() > MaxCodeBytes {
		for _, other := range c.bySHA {
			c.dropCode(other)
		}
	}
	e.code.Store(code)
	c.codeBytes += code.size()
}

func (c *Cache) dropCode(e *entry) {
	if code := e.code.Swap(nil); code != nil {
		c.codeBytes -= code.size()
	}
}

// codeOf returns the code of an EVAL or EVALSHA request, and compiles it if necessary. The error is a reply.Error, or
// an Abort if the request runs on an event loop and compiling would take too long.
func (c *Cache) codeOf(req *Request) (*compiled, error) {
	var e *entry
	if req.Body != nil {
		e = c.findBody(req.Body)
	} else if e = c.findSHA(req.SHA); e == nil {
		return nil, reply.ErrNoScript
	}
	if code := e.compiledCode(); code != nil {
		return code, nil
	}
	size := len(req.Body)
	if e != nil {
		size = len(e.body)
	}
	if err := req.checkCompileSize(size); err != nil {
		return nil, err
	}
	if size > maxInlineCompile {
		c.compiling.Lock()
		defer c.compiling.Unlock()
		if e == nil {
			e = c.findBody(req.Body)
		}
		if code := e.compiledCode(); code != nil {
			return code, nil
		}
	}
	generation := c.Generation()
	if e == nil {
		var err error
		if e, err = newEntry(req.Body); err != nil {
			return nil, err
		}
	}
	code, err := compileScript(e.sha, e.body, scriptChunk)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.flushes == generation && (req.Body != nil || c.bySHA[e.sha] != nil) {
		err = c.add(e, code, false)
	}
	return code, err
}
