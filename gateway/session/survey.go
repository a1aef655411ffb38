package session

import (
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
)

// A survey walks over all keys of the node to find out which names take the memory. It holds a shard for about 100 µs at a
// time and rests ten times as long, so that clients do not feel it.
const (
	surveyBatchKeys = 200
	surveyPause     = time.Millisecond
	surveyMaxAge    = 10 * time.Second // how old one may be before the next begins
	largestKeyTTL   = 5 * time.Minute  // for how long its largest key is taken to be there
)

// Surveyor makes surveys. Its zero value has made none.
type Surveyor struct {
	mu      sync.Mutex
	last    stats.Survey
	running bool
}

// Survey returns the last one, or how far the first is, and begins another if that is old. It does not wait.
func (s *Surveyor) Survey(srv *Server) stats.Survey {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.running && time.Now().UnixMilli()-s.last.At > surveyMaxAge.Milliseconds() {
		s.running, s.last.Seen = true, 0
		go s.scan(srv)
	}
	return s.last
}

// Largest returns the largest key, if a survey has ended lately. It begins none.
func (s *Surveyor) Largest() (k stats.KeySize) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.last.Largest) > 0 && time.Since(time.UnixMilli(s.last.At)) < largestKeyTTL {
		k = s.last.Largest[0]
	}
	return k
}

// surveyed is what a walk has found so far.
type surveyResult struct {
	names   stats.Patterns
	largest stats.LargestKeys
}

// walk looks at all keys once. A shard that leaves meanwhile is counted as far as it was seen.
func (s *Surveyor) scan(srv *Server) {
	var found surveyResult
	var local []*shard.Handle
	d, total := srv.Env.Topology.Load(), int64(0)
	for i, h := range srv.Env.Shards {
		if d.IsLocal(i) {
			local, total = append(local, h), total+h.Engine.Keys.Load()
		}
	}
	for _, h := range local {
		for db := range keyspace.Databases {
			for pos := uint64(0); pos < keyspace.ScanEnd; {
				next, seen := surveyBatch(h, db, pos, &found)
				if pos = next; seen > 0 {
					s.mu.Lock()
					s.last.Seen, s.last.Total = s.last.Seen+int64(seen), total
					s.mu.Unlock()
					time.Sleep(surveyPause)
				}
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last.At, s.last.Patterns, s.last.Largest, s.running = time.Now().UnixMilli(), found.names.List(), found.largest, false
}

// surveyPart counts some keys from a position on, and returns the next position: the same, if the shard is busy.
func surveyBatch(h *shard.Handle, db int, pos uint64, found *surveyResult) (next uint64, seen int) {
	if !h.Mailbox.TryLockSpin() {
		time.Sleep(surveyPause)
		return pos, 0
	}
	defer h.Mailbox.Unlock()
	ks := h.Engine.KS
	if h.Engine.Closed() || ks.Len(db) == 0 {
		return keyspace.ScanEnd, 0
	}
	next = ks.Scan(db, pos, surveyBatchKeys, func(r data.Ref) {
		seen++
		name, size := ks.Arena.Key(r), ks.MemBytes(r)+data.TableBytes
		found.names.Add(name, size, ks.Arena.Expiry(r) != 0)
		found.largest.Add(name, size)
	})
	if next == pos { // at the end of the shard's slots
		next = keyspace.ScanEnd
	}
	return next, seen
}
