package upstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/config"
)

const (
	// catchUpWait is how long the links have to catch up, before the source is paused and again after.
	catchUpTimeout = 1500 * time.Millisecond
	// closeEnough is in what time they must have caught up once before the source is paused.
	maxCatchUpTime = 20 * time.Millisecond
	// shortPause is for how many milliseconds the source's writes are paused at first, so that they go on if this node dies.
	// longPause is for a source that cannot be told to refuse them.
	shortPause = "5000"
	longPause  = "86400000"
)

// ErrBehind tells that a switch has changed nothing, and may be tried again.
var ErrBehind = errors.New("the cluster is too far behind the source for a switch")

var errOtherStream = errors.New("the source has been restarted or replaced just now")

// closing are the settings with which a redis-server refuses all writes and keeps its keys.
var writeBlockConfig = [][2]string{{"min-replicas-max-lag", "10"}, {"min-replicas-to-write", "1000000"}}

// oldMaster is a master of the source during a switch.
type sourceMaster struct {
	*sourceConn
	link        *masterLink
	savedConfig []string // its values of closing; nil: they cannot be set
	paused      bool

	replicas  []sourceReplica
	monitored bool // by Sentinel
}

// switchOver makes the cluster take the source's place. The source stops taking writes, the links carry out what is left, and
// the cluster takes writes. The source goes on refusing them, as they would be lost.
func (j *job) switchOver() error {
	a, err := j.reserve()
	if err != nil {
		return err
	}
	defer j.busy.Unlock()
	if c := j.currentStatus().Check; c != nil && c.Differences > 0 {
		return errors.New("the last check has found keys that differ: import again")
	}
	for shard := range j.Server.Env.Shards {
		if !hasHeadroom(j.Server, shard) {
			return errors.New("a node has reached maxmemory or is out of disk space, so it would evict keys or refuse " +
				"writes right after the switch: raise maxmemory or free some space, and switch again")
		}
	}
	ctx, cancel := context.WithCancel(j.Importer.ctx)
	defer cancel() // closes the connections
	masters := make(sourceMasters, len(a.links))
	for i, l := range a.links {
		masters[i].link = l
	}
	if err := masters.each(func(m *sourceMaster) error { return m.prepare(ctx) }); err != nil {
		return err
	}
	began := time.Now()
	if err := masters.stopWrites(); err != nil {
		if unblockErr := masters.each((*sourceMaster).unblockAll); unblockErr != nil {
			return fmt.Errorf("%v; and the source may still refuse writes, see min-replicas-to-write and CLIENT UNPAUSE there: %w", err, unblockErr)
		}
		return err
	}
	j.stop()
	if err := j.setClusterSetting(ctx, config.Upstream, ""); err != nil {
		return fmt.Errorf("the cluster has all of the source, which takes no writes any more; `troupe import stop` opens it: %w", err)
	}
	pause := time.Since(began)
	note := "The source keeps its keys and refuses writes; CONFIG SET min-replicas-to-write 0 there ends that."
	for i := range masters {
		if m := &masters[i]; m.savedConfig == nil {
			note = "The source keeps its keys and holds writes back for a day; CLIENT UNPAUSE there ends that."
		} else if m.paused {
			_, _ = m.do("CLIENT", "UNPAUSE") // else the pause ends by itself
		}
	}
	note += masters.shutdownAdvice()
	j.Log.Info("the cluster has taken the source's place", "source", a.Address, "pause", pause)
	j.updateStatus(func(s *Status) {
		s.Phase, s.Problem, s.LagBytes, s.PauseMillis, s.Note = Done, "", 0, float64(pause.Microseconds())/1000, note
	})
	return nil
}

type sourceMasters []sourceMaster

// each calls f with all masters at the same time.
func (all sourceMasters) each(f func(*sourceMaster) error) error { return concurrently(all, f) }

// concurrently calls f with all elements at the same time, and returns the first error.
func concurrently[T any](all []T, f func(*T) error) error {
	errs := make([]error, len(all))
	var calls sync.WaitGroup
	for i := range all {
		calls.Go(func() { errs[i] = f(&all[i]) })
	}
	calls.Wait()
	return cmp.Or(errs...)
}

// close returns when the masters take no writes, and the cluster has all that they have taken. Clients get no error before
// the switch is nearly certain.
func (all sourceMasters) stopWrites() error {
	for _, step := range []func(*sourceMaster) error{
		(*sourceMaster).pause, (*sourceMaster).catchUp, (*sourceMaster).blockWrites, (*sourceMaster).catchUp, (*sourceMaster).blockReplicas,
	} {
		if err := all.each(step); err != nil {
			return err
		}
	}
	return nil
}

// prepare connects, checks that no failover has replaced the master, and waits until the link is close behind it.
func (m *sourceMaster) prepare(ctx context.Context) (err error) {
	if m.sourceConn, err = m.link.dialer.dial(ctx, m.link.addr); err != nil {
		return err
	}
	m.savedConfig = m.readWriteBlockConfig()
	if err := m.catchUp(); err != nil {
		return err
	}
	if err := m.findReplicas(ctx); err != nil {
		return err
	}
	if err := m.checkSentinels(ctx); err != nil {
		return err
	}
	for first := time.Now(); ; {
		began := time.Now()
		if err := m.catchUp(); err != nil || time.Since(began) < maxCatchUpTime || time.Since(first) > catchUpTimeout/2 {
			return err
		}
	}
}

// readClosing returns the server's values of closing, or nil if they cannot be set.
func (s *sourceConn) readWriteBlockConfig() (values []string) {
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

// setClosing restores values that readClosing has returned. With nil it makes the server refuse writes.
func (s *sourceConn) setWriteBlockConfig(values []string) error {
	for i, setting := range writeBlockConfig {
		if values != nil {
			setting[1] = values[i]
		}
		if _, err := s.do("CONFIG", "SET", setting[0], setting[1]); err != nil {
			return err
		}
	}
	return nil
}

// catchUp waits until the link has carried out all that the master has done so far.
func (m *sourceMaster) catchUp() error {
	l := m.link
	switch at, master, err := m.position(); {
	case err != nil:
		return err
	case !master:
		return fmt.Errorf("%s is a replica, so writes cannot be stopped there: import again from its master, "+
			"or stop them there and then run `troupe import stop`", m.addr)
	case at.id != l.id.Load():
		return errOtherStream
	default:
		ctx, cancel := context.WithTimeoutCause(l.ctx, catchUpTimeout, ErrBehind)
		defer cancel()
		return cmp.Or(m.verifyLayout(l.layout), waitUntil(ctx, func() bool { return l.offset.Load() >= at.offset }), l.checkNoLoss(), context.Cause(l.ctx))
	}
}

// pause holds the master's writes back. Before Redis 6.2 that is not possible, and to refuse them must do.
func (m *sourceMaster) pause() error {
	_, err := m.do("CLIENT", "PAUSE", shortPause, "WRITE")
	if m.paused = err == nil; !isErrorReply(err) {
		return err
	}
	if m.savedConfig == nil {
		return fmt.Errorf("%s allows neither CLIENT PAUSE nor CONFIG SET: stop its writers yourself, and then `troupe import stop`", m.addr)
	}
	return nil
}

func (m *sourceMaster) blockWrites() error {
	if m.savedConfig != nil {
		return m.setWriteBlockConfig(nil)
	}
	_, err := m.do("CLIENT", "PAUSE", longPause, "WRITE")
	return err
}

// reopen lets the master take writes again. It connects anew, as the switch may have failed with its connection.
func (m *sourceMaster) unblockWrites() error {
	s, err := m.link.dialer.dial(context.Background(), m.addr)
	if err != nil {
		return err
	}
	defer s.close()
	if m.savedConfig != nil {
		err = s.setWriteBlockConfig(m.savedConfig)
	}
	if m.paused && err == nil {
		_, err = s.do("CLIENT", "UNPAUSE")
	}
	return err
}
