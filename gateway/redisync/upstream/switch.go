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

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
	"github.com/troupedb/troupe/shard/command"
)

const (
	// catchUpTimeout is how long the links have to catch up, both before and after the source is paused.
	catchUpTimeout = 1500 * time.Millisecond
	// targetCatchUpTime is how quickly a catch-up should finish before the source is paused. A switch repeats the
	// catch-up until it meets this target or half of catchUpTimeout has passed.
	targetCatchUpTime = 20 * time.Millisecond
	// shortPause is the initial write pause on the source, in milliseconds. It is short so that writes resume if this
	// node dies. longPause is used for a source that cannot be configured to refuse writes.
	shortPause = "5000"
	longPause  = "86400000"
)

// ErrBehind reports that the cluster was too far behind for a switch. Nothing was changed, and the switch may be
// retried.
var ErrBehind = errors.New("the cluster is too far behind the source for a switch")

var errStreamChanged = errors.New("the source was just restarted or replaced")

// writeBlockConfig holds the settings that make a redis-server refuse all writes while keeping its keys. They require
// more replicas than the server can ever have.
var writeBlockConfig = [][2]string{{"min-replicas-max-lag", "10"}, {"min-replicas-to-write", "1000000"}}

// scriptsIgnoreWriteBlock reports whether the source may let scripts write in spite of writeBlockConfig. Redis 6.2.6
// does, and Redis 7.0 does not.
func (s *Source) scriptsIgnoreWriteBlock() bool {
	text, _, _ := strings.Cut(s.Version, ".")
	major, err := strconv.Atoi(text)
	return s.Product == "Redis" && err == nil && major < 7
}

// sourceMaster is one of the source's masters, during a switch.
type sourceMaster struct {
	*sourceConn
	link        *masterLink
	savedConfig []string // the original writeBlockConfig values; nil if they cannot be used to block writes
	paused      bool

	replicas  []sourceReplica
	monitored bool // at least one Sentinel monitors this master
}

// switchWrites moves writes from the source to the cluster.
func (j *job) switchWrites() error {
	a, err := j.reserve(phases.Switch)
	if err != nil {
		return err
	}
	defer j.release()
	if c := j.currentStatus().Check; c != nil && c.Differences > 0 {
		return errors.New("the last check found differing keys; run the import again")
	}
	if err := j.checkAcceptsWrites(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(j.Importer.ctx)
	defer cancel() // closes the connections
	if a.WithoutPSYNC {
		return a.switchAfterComparison(ctx)
	}
	return a.switchAfterPause(ctx)
}

// checkAcceptsWrites returns an error if the cluster could not take over the source's writes.
func (j *job) checkAcceptsWrites() error {
	controller := j.Server.Admission
	for shard := range j.Server.Shards.Len() {
		if !controller.HasHeadroom(shard) {
			return errors.New("a node has reached maxmemory, so it would evict keys or refuse writes right after the " +
				"switch; raise maxmemory and switch again")
		}
	}
	refusal := controller.CheckImported(command.Write)
	if len(controller.Limits().FullDisks) > 0 {
		refusal = admission.ErrDiskFull
	}
	if refusal != "" {
		return fmt.Errorf("the cluster would refuse writes right after the switch (%v); see `troupe cluster status`",
			refusal)
	}
	return nil
}

// makeWritable ends the import once the cluster has all of the source's data.
func (j *job) makeWritable() error {
	j.send(j.interrupting(j.machine.Switched))
	<-j.done
	if r := j.report.Load(); r.Phase != phases.Done {
		return fmt.Errorf("the cluster has all the data, but is still read-only; run `troupe import stop` to make it "+
			"writable: %s", r.Problem)
	}
	return nil
}

// switchAfterPause stops the source's writes, lets the links apply the remaining commands, and makes the cluster
// writable. The source continues to refuse writes afterwards, because they would never reach the cluster.
func (a *attempt) switchAfterPause(ctx context.Context) error {
	j, masters := a.job, make(sourceMasters, len(a.links))
	for i, l := range a.links {
		masters[i].link = l
	}
	if err := masters.each(func(m *sourceMaster) error { return m.prepare(ctx) }); err != nil {
		return err
	}
	if err := j.checkNoConflict(); err != nil {
		return err
	}
	began := time.Now()
	if err := masters.stopWrites(); err != nil {
		if unblockErr := masters.each((*sourceMaster).unblockAll); unblockErr != nil {
			return fmt.Errorf("%v; the source may still be refusing writes, so check its min-replicas-to-write and "+
				"run CLIENT UNPAUSE on it: %w", err, unblockErr)
		}
		return err
	}
	if err := j.makeWritable(); err != nil {
		return fmt.Errorf("%w. %s", err, masters.undoAdvice())
	}
	pause := time.Since(began)
	for i := range masters {
		if m := &masters[i]; m.savedConfig != nil && m.paused {
			_, _ = m.do("CLIENT", "UNPAUSE") // if this fails, the pause expires anyway
		}
	}
	note := masters.undoAdvice() + masters.shutdownAdvice()
	j.Log.Info("import switch complete", "source", a.Address, "pause", pause)
	j.updateStatus(func(s *Status) {
		s.LagBytes, s.PauseMillis, s.Note = 0, float64(pause.Microseconds())/1000, note
	})
	return nil
}

type sourceMasters []sourceMaster

// undoAdvice says how the source can be made writable again after a switch.
func (masters sourceMasters) undoAdvice() string {
	if slices.ContainsFunc(masters, func(m sourceMaster) bool { return m.savedConfig == nil }) {
		return "The source keeps its keys and pauses writes for a day. To undo that, run CLIENT UNPAUSE on it. " +
			"If you make it a replica, it applies no changes until you do."
	}
	var steps []string
	for _, m := range masters {
		var commands []string
		for i, setting := range writeBlockConfig {
			if m.savedConfig[i] != setting[1] {
				commands = append(commands, "CONFIG SET "+setting[0]+" "+m.savedConfig[i])
			}
		}
		if len(commands) > 0 {
			steps = append(steps, strings.Join(commands, " and ")+" on "+m.addr+" and its replicas")
		}
	}
	if len(steps) == 0 {
		return "The source keeps its keys and refuses writes, as it did before the switch."
	}
	return "The source keeps its keys and refuses writes. To undo that, run " + strings.Join(steps, "; ") + "."
}

// each calls f for all masters concurrently.
func (masters sourceMasters) each(f func(*sourceMaster) error) error { return concurrently(masters, f) }

// concurrently calls f for all elements concurrently, and returns the first error.
func concurrently[T any](items []T, f func(*T) error) error {
	errs := make([]error, len(items))
	var calls sync.WaitGroup
	for i := range items {
		calls.Go(func() { errs[i] = f(&items[i]) })
	}
	calls.Wait()
	return cmp.Or(errs...)
}

// stopWrites makes the masters refuse writes, and returns once the cluster has applied every write that they accepted.
// It pauses writes before blocking them, so that clients see no errors until the switch is almost certain to succeed.
// It catches up again after blocking them, because the pause may have expired or been unsupported.
func (masters sourceMasters) stopWrites() error {
	for _, step := range []func(*sourceMaster) error{
		(*sourceMaster).pause, (*sourceMaster).catchUp, (*sourceMaster).blockWrites, (*sourceMaster).catchUp,
		(*sourceMaster).blockReplicas,
	} {
		if err := masters.each(step); err != nil {
			return err
		}
	}
	return masters[0].link.job.checkNoConflict() // The last writes may have changed a library.
}

// prepare connects, checks that no failover has replaced the master, and waits until the link has almost caught up.
func (m *sourceMaster) prepare(ctx context.Context) (err error) {
	if m.sourceConn, err = m.link.dialer.dial(ctx, m.link.addr); err != nil {
		return err
	}
	if !m.link.scriptsIgnoreWriteBlock() {
		m.savedConfig = m.fetchWriteBlockConfig()
	}
	if err := m.catchUp(); err != nil {
		return err
	}
	checked := time.Now()
	if err := m.checkStillMaster(ctx); err != nil {
		return err
	}
	// A write pause also holds a Sentinel's announcements, and with them its pings, so the master appears to be down.
	if m.savedConfig == nil && len(m.link.job.failover.announcements(checked)) > 0 {
		return fmt.Errorf("%s is older than Redis 7 or does not allow CONFIG SET, so its writes can only be paused, "+
			"and its Sentinels would then promote a replica that accepts writes; stop the Sentinels and switch again",
			m.addr)
	}
	for loopStart := time.Now(); ; {
		began := time.Now()
		if err := m.catchUp(); err != nil || time.Since(began) < targetCatchUpTime ||
			time.Since(loopStart) > catchUpTimeout/2 {
			return err
		}
	}
}

// fetchWriteBlockConfig returns the server's current values for the settings in writeBlockConfig. It writes each value
// back as a test, and returns nil if the settings cannot be changed.
func (s *sourceConn) fetchWriteBlockConfig() (values []string) {
	for _, setting := range writeBlockConfig {
		value, err := s.do("CONFIG", "GET", setting[0])
		if err == nil {
			_, err = s.do("CONFIG", "SET", setting[0], value)
		}
		if err != nil {
			return nil
		}
		values = append(values, value)
	}
	return values
}

// applyWriteBlock makes the server refuse writes.
func (s *sourceConn) applyWriteBlock() error {
	for _, setting := range writeBlockConfig {
		if _, err := s.do("CONFIG", "SET", setting[0], setting[1]); err != nil {
			return err
		}
	}
	return nil
}

// restoreConfig restores the values that fetchWriteBlockConfig returned.
func (s *sourceConn) restoreConfig(values []string) error {
	for i, setting := range writeBlockConfig {
		if _, err := s.do("CONFIG", "SET", setting[0], values[i]); err != nil {
			return err
		}
	}
	return nil
}

// catchUp waits until the link has applied everything that the master has executed so far.
func (m *sourceMaster) catchUp() error {
	l := m.link
	switch pos, isMaster, err := m.position(); {
	case err != nil:
		return err
	case !isMaster:
		return fmt.Errorf("%s is a replica, so writes cannot be stopped on it; import again from its master, or stop "+
			"writes on the master and run `troupe import stop`", m.addr)
	case pos.id != l.id.Load():
		return errStreamChanged
	default:
		ctx, cancel := context.WithTimeoutCause(l.ctx, catchUpTimeout, ErrBehind)
		defer cancel()
		return cmp.Or(l.dialer.verifyLayout(m.sourceConn, l.layout, l.index),
			waitUntil(ctx, func() bool { return l.offset.Load() >= pos.offset }),
			l.checkNoLoss(), context.Cause(l.ctx))
	}
}

// pause pauses the master's writes. If the master refuses that, the switch relies on writeBlockConfig alone.
func (m *sourceMaster) pause() error {
	_, err := m.do("CLIENT", "PAUSE", shortPause, "WRITE")
	m.paused = !isErrorReply(err) // If the reply is lost, the pause may be in effect.
	if m.paused {
		return err
	}
	if m.savedConfig == nil {
		return fmt.Errorf("%s refused CLIENT PAUSE WRITE (%v), and is older than Redis 7 or does not allow CONFIG "+
			"SET; stop its writers yourself, and then run `troupe import stop`", m.addr, err)
	}
	return nil
}

// blockWrites makes the master refuse writes or, if writeBlockConfig cannot do that, pause them for a day.
func (m *sourceMaster) blockWrites() error {
	if m.savedConfig != nil {
		return m.applyWriteBlock()
	}
	_, err := m.do("CLIENT", "PAUSE", longPause, "WRITE")
	return err
}

// unblockWrites lets the master accept writes again. It uses a new connection, because a broken connection may be why
// the switch failed.
func (m *sourceMaster) unblockWrites() error {
	s, err := m.link.dialer.dial(context.Background(), m.addr)
	if err != nil {
		return err
	}
	defer s.close()
	if m.savedConfig != nil {
		err = s.restoreConfig(m.savedConfig)
	}
	if m.paused && err == nil {
		_, err = s.do("CLIENT", "UNPAUSE")
	}
	return err
}
