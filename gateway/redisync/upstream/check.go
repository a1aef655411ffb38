package upstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

// A check reads every key from the source and from the cluster with ordinary client commands, so it shares no decoder
// with the import that it verifies, except for count-min sketches. It reads large values in pages where it can, which
// keeps the source responsive. A single read that is run on both sides is called a probe.
//
// The source keeps accepting writes, so a probe's two results can differ merely because they were read at different
// times. In that case the check performs an exact read. The source executes the probe in a transaction that also
// returns the replication offset. Replication is then paused at that offset while the cluster executes the probe.

const (
	// A check lists up to maxExamples differing keys, and stops after finding maxDifferences.
	maxExamples    = 10
	maxDifferences = 1000
	// probesPerBatch is the number of probes per round trip.
	probesPerBatch = 500
	// batchBytes limits the total size of the values that a batch of several probes reads whole.
	batchBytes = probesPerBatch * pageBytes
	// exactAttempts is how many exact reads must differ before a key is reported. One is not enough, because the read
	// itself can make the source delete an expired key.
	exactAttempts = 3
	// checkTimeout is how long a check waits for a reply, or for a link to reach an offset.
	checkTimeout = time.Minute
	// holdLink is the value of masterLink.limit that pauses a link at its current offset.
	holdLink = -1
)

var errTooManyDifferences = errors.New("too many differences")

// beginCheck starts a check in the background. The result appears in the job's status. If final is set, it is the final
// comparison of an import without PSYNC, which tolerates writes to the ignored keys.
func (j *job) beginCheck(final bool, ignored ignoredKeys) error {
	a, err := j.reserve(phases.Check)
	if err != nil {
		return err
	}
	c := &checker{attempt: a, final: final && a.WithoutPSYNC, slots: map[uint16]bool{}}
	run := func() error { return c.run(c.ctx) }
	if c.final {
		run, c.ignored = c.runFinal, slices.Concat(serviceKeys, ignored)
	}
	a.compared = nil
	j.updateStatus(func(s *Status) { s.Check = &Check{} })
	go func() {
		began := time.Now()
		err := run()
		if c.result.Partial = errors.Is(err, errTooManyDifferences); err != nil && !c.result.Partial {
			c.result = Check{Problem: err.Error()}
		}
		c.result.Done, c.result.Slots = true, len(c.slots)
		j.updateStatus(func(s *Status) {
			s.Check = &c.result
			if err == nil {
				s.CheckSeconds = time.Since(began).Seconds()
			}
			j.release() // Release here, so that a client that sees the result can start a switch at once.
		})
	}()
	return nil
}

// checker is a check in progress.
type checker struct {
	*attempt
	final         bool // see runFinal
	ignored       ignoredKeys
	local         *checkConn
	sources       []*checkConn // in the order of the links
	relativeTTL   bool         // the source is older than Redis 7.0 and reports only relative TTLs
	noFieldExpiry bool         // the source is older than Redis 7.4 or Valkey 9
	db            int
	differing     map[string]bool // differing keys in db
	slots         map[uint16]bool // slots with differing keys
	result        Check
}

// runPass opens new connections, calls prepare, and then calls visit with each database selected.
func (c *checker) runPass(ctx context.Context, prepare func() error, visit func(sourceHasDB bool) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // closes the connections
	if err := c.connect(ctx); err != nil {
		return err
	}
	if err := prepare(); err != nil {
		return err
	}
	for c.db = 0; c.db < keyspace.Databases; c.db++ {
		sourceHasDB, err := c.selectDatabase()
		if err == nil {
			err = visit(sourceHasDB)
		}
		if err != nil {
			return cmp.Or(context.Cause(c.ctx), err)
		}
	}
	return concurrently(c.links, func(l **masterLink) error { return (*l).checkCurrent(ctx) })
}

func (c *checker) beginComparison() error {
	if c.WithoutPSYNC {
		if err := c.prepareRepair(); err != nil {
			return err
		}
	}
	if err := c.compareLibraries(); err != nil {
		return err
	}
	return c.compareIndexes()
}

func (c *checker) connect(ctx context.Context) error {
	conn, err := c.job.Connect(c.job.Server.UpstreamOpener("check:0"))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	c.local, c.sources = &checkConn{conn: client.NewConn(conn), name: "this cluster"}, nil
	for _, l := range c.links {
		source, err := l.connect(ctx)
		if err != nil {
			return err
		}
		c.sources = append(c.sources, source)
	}
	for _, source := range c.sources {
		// These commands are sent only to find out whether the server has them.
		replies, err := source.do(request{"PEXPIRETIME", ""}, request{"HPEXPIRETIME", "", "FIELDS", "1", ""})
		if err != nil {
			return err
		}
		c.relativeTTL = c.relativeTTL || isUnknownCommand(replies[0])
		c.noFieldExpiry = c.noFieldExpiry || isUnknownCommand(replies[1])
	}
	_, err = c.local.doOne(request{"CLIENT", "NO-TOUCH", "ON"})
	return err
}

// compareLibraries compares the cluster's function libraries with those of all masters together.
func (c *checker) compareLibraries() error {
	for _, exact := range []bool{false, !c.WithoutPSYNC} {
		if same, err := c.sameLibraries(exact); same || err != nil {
			return err
		}
	}
	return c.recordDifference(diffLibraries)
}

// sameLibraries reads the libraries from both sides. For an exact read, each link is paused at its own offset.
func (c *checker) sameLibraries(exact bool) (bool, error) {
	p := probe{kind: probeLibraries}
	requests := p.sourceRequests(c.relativeTTL)
	var lists []client.Value
	for i, l := range c.links {
		replies, _, err := c.read(i, []probe{p})
		if err == nil && exact && !isUnknownCommand(replies[0][0]) { // Servers before Redis 7.0 have no functions.
			defer l.limit.Store(noLimit)
			replies[0], err = c.readAndPause(i, requests)
		}
		if err != nil {
			return false, err
		}
		lists = append(lists, replies[0]...)
	}
	local, err := c.local.doOne(requests[0])
	return slices.Equal(libraryCodes(lists), libraryCodes([]client.Value{local})), cmp.Or(err, c.job.checkNoConflict())
}

// selectDatabase selects c.db on all connections, and reports whether the source has that database.
func (c *checker) selectDatabase() (bool, error) {
	c.differing = map[string]bool{}
	selectDB, sourceHasDB := request{"SELECT", strconv.Itoa(c.db)}, true
	if _, err := c.local.doOne(selectDB); err != nil {
		return false, err
	}
	// An ERR reply to SELECT means that the source has no such database, as in a Redis Cluster.
	for i := 0; i < len(c.sources) && c.db > 0 && sourceHasDB; i++ {
		replies, err := c.sources[i].do(selectDB)
		if err != nil {
			return false, err
		}
		if sourceHasDB = replies[0].Kind != client.Error; !sourceHasDB && !hasErrorPrefix(replies[0], "ERR") {
			return false, c.sources[i].failure(selectDB, replies[0])
		}
	}
	return sourceHasDB, nil
}

func (c *checker) compareDatabase(sourceHasDB bool) error {
	for i := 0; i < len(c.sources) && sourceHasDB; i++ {
		err := c.sources[i].scan(func(keys []probe) error {
			keys = slices.DeleteFunc(keys, func(p probe) bool { return c.links[i].isUnowned([]byte(p.key)) })
			c.result.Keys += int64(len(keys))
			c.reportProgress()
			return c.compare(i, keys, true)
		})
		if err != nil {
			return err
		}
	}
	return c.scanCluster(sourceHasDB, func(source int, keys []probe) error { return c.compare(source, keys, false) })
}

// scanCluster calls visitByOwner with each page of the cluster's keys in the current database.
func (c *checker) scanCluster(sourceHasDB bool, visit func(source int, keys []probe) error) error {
	return c.local.scan(func(keys []probe) error {
		c.result.ClusterKeys += int64(len(keys))
		c.reportProgress()
		return c.visitByOwner(keys, sourceHasDB, visit)
	})
}

func (c *checker) reportProgress() {
	c.job.updateStatus(func(s *Status) { s.Check = &Check{Keys: c.result.Keys, ClusterKeys: c.result.ClusterKeys} })
}

// visitByOwner calls visit with the keys that belong to each master, and reports those that no master can have.
func (c *checker) visitByOwner(keys []probe, sourceHasDB bool, visit func(source int, keys []probe) error) error {
	bySource := make([][]probe, len(c.sources))
	for _, p := range keys {
		if source := c.layout.owner([]byte(p.key)); source != noOwner && sourceHasDB {
			bySource[source] = append(bySource[source], p)
		} else if err := c.report(p, diffExtra); err != nil {
			return err
		}
	}
	for i, probes := range bySource {
		if err := visit(i, probes); err != nil {
			return err
		}
	}
	return nil
}

// compare runs probes against one source and the cluster. If deep is set, each matching probe also queues its follow-up
// probes, which read the key's value.
func (c *checker) compare(source int, queue []probe, deep bool) error {
	copied := map[string]bool{} // see readAndRepair
	// Without PSYNC, an exact read copies the whole key. To spare the source, a key that keeps changing is therefore
	// compared exactly in one page only, until the final comparison.
	changing := map[string]bool{}
	for len(queue) > 0 {
		batch := nextBatch(queue)
		queue = queue[len(batch):]
		sourceReply, localReply, err := c.readAndRepair(source, batch, deep, copied)
		if err != nil {
			return err
		}
		for i, p := range batch {
			difference := c.difference(p, sourceReply[i], localReply[i])
			if difference != "" && changing[p.key] {
				difference = ""
			} else if difference != "" {
				if sourceReply[i], difference, err = c.confirm(source, p, difference); err != nil {
					return err
				}
				changing[p.key] = c.WithoutPSYNC && (!c.final || c.ignored.match(p.key)) && p.kind != probeKey
			}
			if difference != "" {
				err = c.report(p, difference)
			} else if deep {
				// A fresh copy with the right length has no surplus fields, except those that expire from now on.
				p.anyLength = p.kind == probeHash && copied[p.key]
				queue = append(queue, p.next(sourceReply[i], !c.noFieldExpiry)...)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// nextBatch returns the probes at the start of queue that fit in one round trip, and at least one.
func nextBatch(queue []probe) []probe {
	var size int64
	for i, p := range queue {
		if p.kind == probeModule {
			size += p.length
		}
		if i == probesPerBatch || i > 0 && size > batchBytes {
			return queue[:i]
		}
	}
	return queue
}

func (c *checker) difference(p probe, sourceReply, localReply []client.Value) string {
	return p.difference(sourceReply, localReply, c.relativeTTL, c.job.Server.Clock.UnixMilli())
}

// confirm repeats a probe that has found a difference, with exact reads. It returns the difference that remains, or ""
// and the source's replies to the read that matched.
func (c *checker) confirm(source int, p probe, difference string) (sourceReply []client.Value, _ string, err error) {
	read := c.readExactly
	if c.WithoutPSYNC {
		read = c.copyAndRead
	}
	for try := 0; difference != "" && try < exactAttempts && !c.differing[p.key]; try++ {
		var localReply []client.Value
		if sourceReply, localReply, err = read(source, p); err != nil {
			return nil, "", err
		}
		difference = c.difference(p, sourceReply, localReply)
	}
	return sourceReply, difference, nil
}

// read runs the probes on the source, waits for the cluster to catch up, and then runs them on the cluster. It returns
// both sets of replies.
func (c *checker) read(source int, batch []probe) (sourceReply, localReply [][]client.Value, err error) {
	requests := make([][]request, len(batch), len(batch)+1)
	for i, p := range batch {
		requests[i] = p.sourceRequests(c.relativeTTL)
	}
	if sourceReply, err = c.sources[source].doGroups(append(requests, []request{infoReplication})); err != nil {
		return nil, nil, err
	}
	if err := c.links[source].catchUpWith(sourceReply[len(batch)][0]); err != nil {
		return nil, nil, err
	}
	for i, p := range batch {
		requests[i] = p.localRequests(sourceReply[i], c.relativeTTL)
	}
	localReply, err = c.local.doGroups(requests)
	return sourceReply, localReply, err
}

var infoReplication = request{"INFO", "replication"}

// readExactly runs a probe on the source and on the cluster at the same replication offset.
func (c *checker) readExactly(source int, p probe) (sourceReply, localReply []client.Value, err error) {
	defer c.links[source].limit.Store(noLimit)
	if sourceReply, err = c.readAndPause(source, p.sourceRequests(c.relativeTTL)); err != nil {
		return nil, nil, err
	}
	localReply, err = c.readLocal(p, sourceReply)
	return sourceReply, localReply, err
}

// readLocal runs a probe on the cluster, given the source's replies.
func (c *checker) readLocal(p probe, sourceReply []client.Value) ([]client.Value, error) {
	groups, err := c.local.doGroups([][]request{p.localRequests(sourceReply, c.relativeTTL)})
	if err != nil {
		return nil, err
	}
	return groups[0], nil
}

// readAndPause runs requests on a source in one transaction, and returns once the link is paused at the offset of that
// transaction. The caller must lift the link's limit, even after an error.
func (c *checker) readAndPause(source int, requests []request) ([]client.Value, error) {
	l := c.links[source]
	l.limit.Store(holdLink)
	replies, err := c.sources[source].transaction(append([]request{infoReplication}, requests...))
	if err != nil {
		return nil, err
	}
	offset, err := l.offsetIn(replies[0])
	if err != nil {
		return nil, err
	}
	l.limit.Store(offset)
	return replies[1:], l.waitForOffset(offset)
}

// catchUpWith waits until the link has applied the source's stream up to the offset in an INFO replication reply. A
// link with a scanner has no stream to wait for.
func (l *masterLink) catchUpWith(info client.Value) error {
	if l.scanner != nil {
		return nil
	}
	offset, err := l.offsetIn(info)
	if err != nil {
		return err
	}
	return l.waitForOffset(offset)
}

// offsetIn extracts the replication offset from an INFO replication reply. It fails if the reply's replication ID does
// not match the link's.
func (l *masterLink) offsetIn(info client.Value) (int64, error) {
	fields := parseInfo(string(info.Text))
	if fields["master_replid"] != l.id.Load() {
		return 0, errStreamChanged
	}
	return strconv.ParseInt(fields["master_repl_offset"], 10, 64)
}

// waitForOffset waits until the link has applied the source's stream up to offset.
func (l *masterLink) waitForOffset(offset int64) error {
	ctx, cancel := context.WithTimeoutCause(l.ctx, checkTimeout, errors.New("the cluster is too far behind the source"))
	defer cancel()
	return waitUntil(ctx, func() bool { return l.offset.Load() >= offset })
}

// report records a key that differs.
func (c *checker) report(p probe, difference string) error {
	if slices.Contains(toleratedDifferences, difference) {
		if c.result.Tolerated++; c.result.Tolerated <= maxExamples {
			c.result.ToleratedExamples = append(c.result.ToleratedExamples, c.describeKey(p.key, difference))
		}
		return nil
	}
	if c.differing[p.key] {
		return nil
	}
	c.differing[p.key], c.slots[slot.Of([]byte(p.key))] = true, true
	return c.recordDifference(c.describeKey(p.key, difference))
}

func (c *checker) recordDifference(example string) error {
	c.result.Differences++
	if len(c.result.Examples) < maxExamples {
		c.result.Examples = append(c.result.Examples, example)
	}
	if c.result.Differences >= maxDifferences {
		return errTooManyDifferences
	}
	return nil
}

func (c *checker) describeKey(key, difference string) string {
	return fmt.Sprintf("%.100q (database %d, slot %d) %s", key, c.db, slot.Of([]byte(key)), difference)
}
