package upstream

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/reply"
)

// After missed notifications, the cluster holds values that the source has deleted or replaced, so it can be full
// although the source's data fits. A lack of memory therefore does not end an import without PSYNC. A scanner skips the
// keys that do not fit, and a check deletes all stale keys and starts over.

// reclaimTimeout is how long a check waits for the memory of deleted keys to become available.
const reclaimTimeout = 3 * time.Second

var errNoRoom = errors.New("the source's data does not fit within maxmemory; raise it or add nodes, and try again")

// recordIfFull records an applier's error and returns errNoRoom if that is an OOM reply. Otherwise it returns err.
func (s *scanner) recordIfFull(err error) error {
	fatal, _ := errors.AsType[fatalError](err)
	errReply, _ := errors.AsType[reply.Error](fatal.error)
	if !strings.HasPrefix(string(errReply), "OOM ") {
		return err
	}
	s.changes.update(func(n *notificationState) { n.full = true })
	return errNoRoom
}

// run compares all keys. If a repair finds the cluster full, it deletes the stale keys and compares all keys again.
func (c *checker) run(ctx context.Context) error {
	if err := c.runPass(ctx, c.beginComparison, c.compareDatabase); !errors.Is(err, errNoRoom) {
		return err
	}
	if err := c.runPass(ctx, c.checkMasters, c.pruneDatabase); err != nil {
		return err
	}
	reclaim, cancel := context.WithTimeout(ctx, reclaimTimeout)
	defer cancel()
	// After a timeout, the comparison reports the lack of memory.
	_ = waitUntil(reclaim, func() bool { return c.job.hasRoom(0, topology.SlotCount) })
	c.result, c.slots = Check{Copied: c.result.Copied}, map[uint16]bool{}
	return c.runPass(ctx, c.beginComparison, c.compareDatabase)
}

// checkMasters makes sure that no connection leads to a server that has lost its data, whose keys would all look stale.
func (c *checker) checkMasters() error {
	return concurrently(c.links, func(l **masterLink) error { return (*l).scanner.checkMaster(c.sources[(*l).index]) })
}

// pruneDatabase deletes the keys of the current database that differ from the source's or are missing there.
func (c *checker) pruneDatabase(sourceHasDB bool) error {
	return c.scanCluster(sourceHasDB, c.prune)
}

// prune runs probes and their follow-up probes against one source and the cluster, and deletes the keys that differ.
func (c *checker) prune(source int, queue []probe) error {
	var stale []dumpedKey
	for len(queue) > 0 {
		batch := nextBatch(queue)
		queue = queue[len(batch):]
		sourceReply, localReply, err := c.read(source, batch)
		if err != nil {
			return err
		}
		for i, p := range batch {
			switch c.difference(p, sourceReply[i], localReply[i]) {
			case "":
				queue = append(queue, p.next(sourceReply[i], !c.noFieldExpiry)...)
				continue
			case diffExtra: // The other keys are counted when they are copied.
				c.result.Copied++
			}
			stale = append(stale, dumpedKey{name: p.key})
		}
	}
	s := c.links[source].scanner
	s.copying.Lock()
	defer s.copying.Unlock()
	return s.store(c.db, stale...)
}
