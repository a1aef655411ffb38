package stats

import (
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
)

// A survey scans all of the node's keys to find the key patterns that use the most memory. It locks a shard for about
// 100 µs at a time and then pauses for ten times as long, so that clients are not noticeably affected.
const (
	surveyBatchKeys = 200
	surveyPause     = time.Millisecond
	surveyMaxAge    = 10 * time.Second // age after which a request starts a new survey
	largestKeyTTL   = 5 * time.Minute  // how long a survey's largest key is assumed to still exist
)

// Surveyor runs surveys. The zero value is ready to use, and a Surveyor is safe for concurrent use.
type Surveyor struct {
	mu      sync.Mutex
	last    Survey
	running bool
}

// Survey returns the latest completed survey or, if there is none, the progress so far. If the result is older than
// surveyMaxAge, Survey also starts a new scan in the background.
func (s *Surveyor) Survey(shards *shardtable.Table, c *clock.Clock) Survey {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.running && c.UnixMilli()-s.last.At > surveyMaxAge.Milliseconds() {
		s.running, s.last.Seen = true, 0
		go s.scan(shards, c)
	}
	return s.last
}

// Largest returns the largest key found by a recent survey, or the zero value if there is none. It never starts a
// survey. now is the node's wall-clock time.
func (s *Surveyor) Largest(now time.Time) (k KeySize) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.last.Largest) > 0 && now.Sub(time.UnixMilli(s.last.At)) < largestKeyTTL {
		k = s.last.Largest[0]
	}
	return k
}

// surveyResult accumulates the findings of a scan.
type surveyResult struct {
	patterns Patterns
	largest  LargestKeys
}

// scan visits every key once. If a shard moves away during the scan, only the keys visited so far are counted.
func (s *Surveyor) scan(shards *shardtable.Table, c *clock.Clock) {
	var found surveyResult
	var local []*shard.Handle
	topo, total := shards.Topology.Load(), int64(0)
	for i, h := range shards.All() {
		if topo.IsLocal(i) {
			local, total = append(local, h), total+h.Stats().Keys.Load()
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
	s.last.At, s.last.Patterns, s.last.Largest, s.running =
		c.UnixMilli(), found.patterns.List(), found.largest, false
}

// surveyBatch visits a batch of keys starting at pos and returns the next position. It returns pos unchanged if the
// shard is busy.
func surveyBatch(h *shard.Handle, db int, pos uint64, found *surveyResult) (next uint64, seen int) {
	if !h.TryLockSpin() {
		time.Sleep(surveyPause)
		return pos, 0
	}
	defer h.Unlock()
	view := h.View()
	if view.Closed() || view.KeyCount(db) == 0 {
		return keyspace.ScanEnd, 0
	}
	next = view.Scan(db, pos, surveyBatchKeys, func(k shard.KeyInfo) {
		seen++
		found.patterns.Add(k.Name, k.Bytes, k.HasExpiry)
		found.largest.Add(k.Name, k.Bytes)
	})
	if next == pos { // reached the end of the shard's slots
		next = keyspace.ScanEnd
	}
	return next, seen
}
