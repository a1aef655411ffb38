package upstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// Without PSYNC, the cluster is expected to differ from the source, so a check copies a differing key again and reports
// it only if it still differs.
//
// A switch requires a final comparison, which is a check during which no client wrote to the source. Nor may a client
// have written since. The evidence is the source's own count of write commands, because it does not depend on
// notifications. The notifications are counted as well, because a command of a module is not known to be a write.

const (
	// activityInterval is how often a final comparison looks for writes, so that it fails early.
	activityInterval = time.Second
	// MinQuietTime is the least duration of a final comparison. The comparison of a few keys could otherwise fit
	// between two writes of a client that has not been stopped.
	MinQuietTime = 3 * time.Second
)

var errNotCompared = errors.New("without PSYNC, a switch must first compare all keys; stop the source's writers " +
	"and run `troupe import switch`")

// readCounters returns the master's counters. It fails if the server does not pass checkIdentity, or has keys in a
// database that Troupe lacks.
func (s *scanner) readCounters(conn *checkConn) (counters, error) {
	text, err := conn.doOne(request{"INFO", "all"})
	if err != nil {
		return counters{}, err
	}
	info := parseInfo(string(text.Text))
	_, err = s.databases(info)
	if err := cmp.Or(s.checkIdentity(info), err); err != nil {
		return counters{}, err
	}
	calls := map[string]int64{}
	for field, value := range info {
		name, isCommand := strings.CutPrefix(field, "cmdstat_")
		if n, err := strconv.ParseInt(parsePairs(value, ",")["calls"], 10, 64); isCommand && err == nil {
			calls[name] = n
		}
	}
	if len(calls) == 0 {
		return counters{}, fatalError{fmt.Errorf("%s refuses PSYNC and has no command statistics in INFO, so the "+
			"import could not tell whether its writes have stopped; import an RDB file", s.addr)}
	}
	changes, err := strconv.ParseInt(info["rdb_changes_since_last_save"], 10, 64)
	return counters{calls, changes, err == nil, info["rdb_last_save_time"] + " " + info["rdb_saves"]}, nil
}

// readActivity returns the activity of each master, after sending it the given commands.
func (a *attempt) readActivity(ctx context.Context, first ...request) ([]activity, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // closes the connections
	all := make([]activity, len(a.links))
	return all, concurrently(a.links, func(link **masterLink) error {
		s := (*link).scanner
		conn, err := s.connect(ctx)
		if err == nil {
			_, err = conn.do(first...)
		}
		if err != nil {
			return err
		}
		counts, err := s.readCounters(conn)
		if err != nil {
			return err
		}
		err = s.awaitNotifications(ctx)
		all[s.index] = activity{counts, s.changes.state(), s.changes.ignoredEvents()}
		return err
	})
}

// checkNoWrites returns an error if a client has written to the source since readActivity returned before.
func (a *attempt) checkNoWrites(ctx context.Context, before []activity) error {
	after, err := a.readActivity(ctx)
	if err != nil {
		return err
	}
	for i, now := range after {
		if err := now.checkQuietSince(before[i], a.job.Server.Table, a.links[i].addr); err != nil {
			return err
		}
	}
	return nil
}

// runFinal runs a final comparison, and permits a switch if that finds no difference.
func (c *checker) runFinal() error {
	for _, l := range c.links {
		l.scanner.changes.ignore(c.ignored)
	}
	// The import sends ECHO only here, so its count reveals a reset of the statistics, however recent the last one was.
	before, err := c.readActivity(c.ctx, request{"ECHO", ""})
	if err != nil {
		return err
	}
	began := time.Now()
	ctx, cancel := context.WithCancelCause(c.ctx)
	defer cancel(nil)
	go func() {
		for sleep(ctx, activityInterval) == nil {
			if err := c.checkNoWrites(ctx, before); err != nil {
				cancel(err)
			}
		}
	}()
	if err := c.run(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	if err := sleep(ctx, MinQuietTime-time.Since(began)); err != nil {
		return err
	}
	if err := c.checkNoWrites(c.ctx, before); err != nil || c.result.Differences > 0 {
		return err
	}
	c.compared = before
	return nil
}

// ignoredWritesWarning states what activity.writesSince assumes. A source that refuses CONFIG cannot confirm it.
const ignoredWritesWarning = "\nWarning: ignored keys were written during the switch, and only notifications tell " +
	"such writes from others. Unless all other writers had stopped, or notify-keyspace-events included EA " +
	"throughout, a write to another key may be missing."

func hasIgnoredWrites(l *masterLink) bool { return len(l.scanner.changes.ignoredEvents()) > 0 }

// switchAfterComparison makes the cluster writable if it equals the source. It cannot keep clients from writing there.
func (a *attempt) switchAfterComparison(ctx context.Context) error {
	if a.compared == nil {
		return errNotCompared
	}
	err := concurrently(a.links, func(l **masterLink) error { return (*l).checkCurrent(ctx) })
	if err := cmp.Or(err, a.checkNoWrites(ctx, a.compared), a.checkNoLoss(), context.Cause(a.ctx)); err != nil {
		return err
	}
	if err := a.job.makeWritable(); err != nil {
		return err
	}
	a.job.Log.Info("import switch complete", "source", a.Address)
	a.job.updateStatus(func(s *Status) {
		s.Notifications = ""
		s.Note = "The source still accepts writes, and they no longer reach the cluster. Make sure that no client " +
			"connects to it again, for example by changing its password."
		if slices.ContainsFunc(a.links, hasIgnoredWrites) {
			s.Note += ignoredWritesWarning
		}
	})
	return nil
}

// prepareRepair updates the function libraries and the indexes, because a change to them sends no notification.
func (c *checker) prepareRepair() error {
	for i, l := range c.links {
		l.scanner.changes.update(func(n *notificationState) { n.lost, n.full = false, false })
		if _, err := l.scanner.readCounters(c.sources[i]); err != nil {
			return err
		}
		libraries, err := l.scanner.readLibraries(c.sources[i])
		if err != nil {
			return err
		}
		c.libraries[i] = libraries
	}
	source, err := c.readIndexes()
	if err != nil {
		return err
	}
	s := c.links[0].scanner
	s.copying.Lock()
	defer s.copying.Unlock()
	if err := c.job.awaitActive(c.ctx); err != nil {
		return err
	}
	c.job.updateStatus(c.describeNotifications)
	if err := c.job.setIndexes(source.indexes); err != nil {
		return err
	}
	return s.recordIfFull(s.applier.installLibraries(c.libraries))
}

// typesWithHiddenState lists the types whose probes do not read all of a value, such as a stream's consumers and their
// delivery counts. Many changes to that state send no notification either, so a check copies every such key.
var typesWithHiddenState = []string{"stream", "vectorset", typeTopK, typeTDigest}

// mayHideChange reports whether a key can be out of date although the replies to a probe count as equal.
func (p probe) mayHideChange(sourceReply, localReply []client.Value) bool {
	// A small change to a float looks like rounding.
	if p.kind == probeModule && p.keyType == typeJSON || p.kind == probeSamples {
		return !sameReply(sourceReply[0], localReply[0])
	}
	return p.kind == probeKey && slices.Contains(typesWithHiddenState, string(sourceReply[0].Text))
}

// readAndRepair is like read, but copies each key that differs and then reads the batch again. It copies a key only if
// that is not in copied, to which it adds the key. deep is as for compare.
func (c *checker) readAndRepair(
	source int, batch []probe, deep bool, copied map[string]bool,
) (sourceReply, localReply [][]client.Value, err error) {
	if sourceReply, localReply, err = c.read(source, batch); err != nil || !c.WithoutPSYNC {
		return sourceReply, localReply, err
	}
	var keys []string
	for i, p := range batch {
		switch {
		case copied[p.key]:
			continue
		case c.difference(p, sourceReply[i], localReply[i]) != "":
			c.result.Copied++
		case !deep || !p.mayHideChange(sourceReply[i], localReply[i]):
			continue
		}
		keys, copied[p.key] = append(keys, p.key), true
	}
	if len(keys) == 0 {
		return sourceReply, localReply, nil
	}
	if _, err := c.links[source].scanner.copyKeys(c.sources[source], c.db, keys); err != nil {
		return nil, nil, err
	}
	return c.read(source, batch)
}

// copyAndRead is readExactly for a link with a scanner. The source runs the probe in a transaction that also dumps its
// key, and the cluster runs the probe on that value.
func (c *checker) copyAndRead(source int, p probe) (sourceReply, localReply []client.Value, err error) {
	s := c.links[source].scanner
	s.copying.Lock()
	defer s.copying.Unlock()
	replies, err := c.sources[source].transaction(append(s.dumpRequests(p.key), p.sourceRequests(c.relativeTTL)...))
	if err != nil {
		return nil, nil, err
	}
	dumped := s.parseDump(p.key, replies[0], replies[1])
	if err := s.store(c.db, dumped); err != nil {
		return nil, nil, err
	}
	if dumped.isSeries() {
		if _, err := s.copyRules(c.sources[source], c.db, []string{p.key}); err != nil {
			return nil, nil, err
		}
	}
	localReply, err = c.readLocal(p, replies[2:])
	return replies[2:], localReply, err
}
