package upstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/client"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// A check reads every key from the source and from the cluster with ordinary client commands, so it shares no decoder
// with the import that it verifies. It reads large values in pages, which keeps the source responsive. A single read
// that is run on both sides is called a probe.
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
	// exactAttempts is how many exact reads must differ before a key is reported. One is not enough, because the read
	// itself can make the source delete an expired key.
	exactAttempts = 3
	// checkTimeout is how long a check waits for a reply, or for a link to reach an offset.
	checkTimeout = time.Minute
	// holdLink is the value of masterLink.limit that pauses a link at its current offset.
	holdLink = -1
)

var errTooManyDifferences = errors.New("too many differences")

// beginCheck starts a check in the background. The result appears in the job's status.
func (j *job) beginCheck() error {
	a, err := j.reserve()
	if err != nil {
		return err
	}
	j.updateStatus(func(s *Status) { s.Check = &Check{} })
	go func() {
		c := &checker{attempt: a, slots: map[uint16]bool{}}
		err := c.run()
		if c.result.Partial = errors.Is(err, errTooManyDifferences); err != nil && !c.result.Partial {
			c.result = Check{Problem: err.Error()}
		}
		c.result.Done, c.result.Slots = true, len(c.slots)
		j.updateStatus(func(s *Status) {
			s.Check = &c.result
			j.busy.Unlock() // Unlock here, so that a client that sees the result can start a switch at once.
		})
	}()
	return nil
}

// checker is a check in progress.
type checker struct {
	*attempt
	local         *checkConn
	sources       []*checkConn // in the order of the links
	relativeTTL   bool         // the source is older than Redis 7.0 and reports only relative TTLs
	noFieldExpiry bool         // the source is older than Redis 7.4 or Valkey 9
	db            int
	differing     map[string]bool // differing keys in db
	slots         map[uint16]bool // slots with differing keys
	result        Check
}

func (c *checker) run() error {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel() // closes the connections
	if err := c.connect(ctx); err != nil {
		return err
	}
	if err := c.compareLibraries(); err != nil {
		return err
	}
	for c.db = 0; c.db < keyspace.Databases; c.db++ {
		if err := c.compareDatabase(); err != nil {
			return cmp.Or(context.Cause(c.ctx), err)
		}
	}
	return concurrently(c.links, func(l **masterLink) error { return (*l).checkCurrent(ctx) })
}

func (c *checker) connect(ctx context.Context) error {
	conn, err := c.job.Connect(c.job.Server.UpstreamOpener("check:0"))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	c.local = &checkConn{client.NewConn(conn), "this cluster"}
	for _, l := range c.links {
		s, err := c.dialer.dial(ctx, l.addr)
		if err != nil {
			return err
		}
		c.sources = append(c.sources, &checkConn{client.NewConn(s.socket), l.addr})
	}
	for _, cc := range append([]*checkConn{c.local}, c.sources...) {
		// Servers before Redis 7.2 reject NO-TOUCH, in which case the check counts as an access to each key.
		// The other two commands are sent only to find out whether the server has them.
		replies, err := cc.do(request{"CLIENT", "NO-TOUCH", "ON"}, request{"PEXPIRETIME", ""},
			request{"HPEXPIRETIME", "", "FIELDS", "1", ""})
		if err != nil {
			return err
		}
		c.relativeTTL = c.relativeTTL || isUnknownCommand(replies[1])
		c.noFieldExpiry = c.noFieldExpiry || isUnknownCommand(replies[2])
	}
	return nil
}

// compareLibraries compares the cluster's function libraries with those of all masters together.
func (c *checker) compareLibraries() error {
	for _, exact := range []bool{false, true} {
		if same, err := c.sameLibraries(exact); same || err != nil {
			return err
		}
	}
	return c.report(probe{kind: probeLibraries}, diffLibraries)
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

func (c *checker) compareDatabase() error {
	c.differing = map[string]bool{}
	selectDB, sourceHasDB := request{"SELECT", strconv.Itoa(c.db)}, true
	if _, err := c.local.doOne(selectDB); err != nil {
		return err
	}
	// An ERR reply to SELECT means that the source has no such database, as in a Redis Cluster.
	for i := 0; i < len(c.sources) && c.db > 0 && sourceHasDB; i++ {
		replies, err := c.sources[i].do(selectDB)
		if err != nil {
			return err
		}
		if sourceHasDB = replies[0].Kind != client.Error; !sourceHasDB && !hasErrorPrefix(replies[0], "ERR") {
			return c.sources[i].failure(selectDB, replies[0])
		}
	}
	for i := 0; i < len(c.sources) && sourceHasDB; i++ {
		err := c.sources[i].scan(func(keys []probe) error {
			keys = slices.DeleteFunc(keys, func(p probe) bool { return c.links[i].isUnowned([]byte(p.key)) })
			c.result.Keys += int64(len(keys))
			c.job.updateStatus(func(s *Status) { s.Check = &Check{Keys: c.result.Keys} })
			return c.compare(i, keys, true)
		})
		if err != nil {
			return err
		}
	}
	return c.local.scan(func(keys []probe) error { return c.findExtraKeys(keys, sourceHasDB) })
}

// findExtraKeys reports those of the cluster's keys that are missing from the source. sourceHasDB is false if the
// source does not have the current database at all.
func (c *checker) findExtraKeys(keys []probe, sourceHasDB bool) error {
	bySource := make([][]probe, len(c.sources))
	for _, p := range keys {
		if source := c.layout.owner([]byte(p.key)); source != noOwner && sourceHasDB {
			bySource[source] = append(bySource[source], p)
		} else if err := c.report(p, diffExtra); err != nil {
			return err
		}
	}
	for i, probes := range bySource {
		if err := c.compare(i, probes, false); err != nil {
			return err
		}
	}
	return nil
}

// compare runs probes against one source and the cluster. If deep is set, each matching probe also queues its follow-up
// probes, which read the key's value.
func (c *checker) compare(source int, queue []probe, deep bool) error {
	now := c.job.Server.Clock.UnixMilli
	for len(queue) > 0 {
		batch := queue[:min(len(queue), probesPerBatch)]
		queue = queue[len(batch):]
		sourceReply, localReply, err := c.read(source, batch)
		if err != nil {
			return err
		}
		for i, p := range batch {
			difference := p.difference(sourceReply[i], localReply[i], c.relativeTTL, now())
			for try := 0; difference != "" && try < exactAttempts && !c.differing[p.key]; try++ {
				if sourceReply[i], localReply[i], err = c.readExactly(source, p); err != nil {
					return err
				}
				difference = p.difference(sourceReply[i], localReply[i], c.relativeTTL, now())
			}
			if difference != "" {
				err = c.report(p, difference)
			} else if deep {
				queue = append(queue, p.next(sourceReply[i], !c.noFieldExpiry)...)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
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
	offset, err := c.links[source].offsetIn(sourceReply[len(batch)][0])
	if err != nil {
		return nil, nil, err
	}
	if err := c.links[source].waitForOffset(offset); err != nil {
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
	groups, err := c.local.doGroups([][]request{p.localRequests(sourceReply, c.relativeTTL)})
	if err != nil {
		return nil, nil, err
	}
	return sourceReply, groups[0], nil
}

// readAndPause runs requests on a source in one transaction, and returns once the link is paused at the offset of that
// transaction. The caller must lift the link's limit, even after an error.
func (c *checker) readAndPause(source int, requests []request) ([]client.Value, error) {
	l, conn := c.links[source], c.sources[source]
	l.limit.Store(holdLink)
	replies, err := conn.do(slices.Concat([]request{{"MULTI"}, infoReplication}, requests, []request{{"EXEC"}})...)
	if err != nil {
		return nil, err
	}
	result := replies[len(replies)-1]
	if len(result.Elems) != 1+len(requests) {
		return nil, conn.failure(request{"EXEC"}, result)
	}
	offset, err := l.offsetIn(result.Elems[0])
	if err = cmp.Or(err, conn.checkErrors(requests, result.Elems[1:])); err != nil {
		return nil, err
	}
	l.limit.Store(offset)
	return result.Elems[1:], l.waitForOffset(offset)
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
	example := difference
	if p.kind != probeLibraries {
		if c.differing[p.key] {
			return nil
		}
		keySlot := slot.Of([]byte(p.key))
		c.differing[p.key], c.slots[keySlot] = true, true
		example = fmt.Sprintf("%.100q (database %d, slot %d) %s", p.key, c.db, keySlot, difference)
	}
	c.result.Differences++
	if len(c.result.Examples) < maxExamples {
		c.result.Examples = append(c.result.Examples, example)
	}
	if c.result.Differences >= maxDifferences {
		return errTooManyDifferences
	}
	return nil
}

// request is a command with its arguments.
type request []string

// checkConn is a check's connection to the source or to the cluster.
type checkConn struct {
	conn *client.Conn
	name string
}

// do sends requests in a pipeline and returns their replies, including error replies.
func (c *checkConn) do(requests ...request) (replies []client.Value, err error) {
	var text []byte
	for _, r := range requests {
		text = client.AppendCommand(text, r...)
	}
	// Write concurrently, because a server may stop reading requests until its replies have been read.
	var writer sync.WaitGroup
	writer.Go(func() { _ = c.conn.SendRaw(text) }) // if this fails, so does a read
	defer writer.Wait()
	replies = make([]client.Value, len(requests))
	for i := range replies {
		if replies[i], err = c.conn.Read(checkTimeout); err != nil {
			c.conn.Close()
			return nil, fmt.Errorf("cannot read the reply from %s to %s: %w", c.name, requests[i][0], err)
		}
	}
	return replies, nil
}

// doGroups sends groups of requests in one pipeline and returns the replies in the same grouping. It fails on an
// unexpected error reply.
func (c *checkConn) doGroups(groups [][]request) ([][]client.Value, error) {
	requests := slices.Concat(groups...)
	replies, err := c.do(requests...)
	if err != nil {
		return nil, err
	}
	grouped, rest := make([][]client.Value, len(groups)), replies
	for i, g := range groups {
		grouped[i], rest = rest[:len(g)], rest[len(g):]
	}
	return grouped, c.checkErrors(requests, replies)
}

func (c *checkConn) doOne(r request) (client.Value, error) {
	replies, err := c.doGroups([][]request{{r}})
	if err != nil {
		return client.Value{}, err
	}
	return replies[0][0], nil
}

// checkErrors returns the first error reply that is unrelated to the data, such as a missing permission.
func (c *checkConn) checkErrors(requests []request, replies []client.Value) error {
	for i, v := range replies {
		isDataError := hasErrorPrefix(v, "WRONGTYPE") || hasErrorPrefix(v, "NOGROUP") ||
			hasErrorPrefix(v, "ERR no such key") || requests[i][0] == "FUNCTION" && isUnknownCommand(v)
		if v.Kind == client.Error && !isDataError {
			return c.failure(requests[i], v)
		}
	}
	return nil
}

func (c *checkConn) failure(r request, v client.Value) error {
	if string(v.Text) == string(reply.ErrTooLarge) {
		return fmt.Errorf("the elements of %.100q are too large for one reply; raise the limit with `CONFIG SET "+
			"proto-max-reply-len 2gb` on the cluster, and check again", r[min(1, len(r)-1)])
	}
	return fmt.Errorf("%s replied to %s with: %.200s", c.name, r[0], v.Text)
}

// scan calls f with a probe for each key of the selected database, a page at a time.
func (c *checkConn) scan(f func([]probe) error) error {
	for cursor := "0"; ; {
		page, err := c.doOne(request{"SCAN", cursor, "COUNT", strconv.Itoa(probesPerBatch)})
		if err != nil {
			return err
		}
		if len(page.Elems) != 2 {
			return c.failure(request{"SCAN"}, page)
		}
		var keys []probe
		for _, key := range page.Elems[1].Elems {
			keys = append(keys, probe{kind: probeKey, key: string(key.Text)})
		}
		if cursor, err = string(page.Elems[0].Text), f(keys); err != nil || cursor == "0" {
			return err
		}
	}
}

func hasErrorPrefix(v client.Value, prefix string) bool {
	return v.Kind == client.Error && strings.HasPrefix(string(v.Text), prefix)
}

func isUnknownCommand(v client.Value) bool { return hasErrorPrefix(v, "ERR unknown command") }
