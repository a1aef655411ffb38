package upstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/keyspace"
)

const (
	eventPrefix = "__keyevent@"
	// eventPattern matches the channels of all key events. Such a channel is named __keyevent@DB__:EVENT, and its
	// messages are keys.
	eventPattern = eventPrefix + "*__:*"
	// pingInterval is how often a subscriber sends PING. The replies show that the connection works, and that all
	// earlier notifications have arrived.
	pingInterval = 100 * time.Millisecond
	// maxChangedBytes limits the memory for the names of keys that wait to be copied from one master, counting
	// changedKeyOverhead for each. Further notifications are dropped.
	maxChangedBytes    = 64 << 20
	changedKeyOverhead = 48
)

// changedKeys holds what a master's notifications have reported. It is safe for concurrent use.
type changedKeys struct {
	mu            sync.Mutex
	keys          [keyspace.Databases]map[string]struct{} // to be copied
	bytes         int
	latest        notification
	ignored       ignoredKeys
	ignoredCounts map[string]int64 // by eventGroup
	notificationState
}

type notification struct {
	db         int
	event, key string
}

// notificationState describes the notifications of a master since the attempt began.
type notificationState struct {
	writes        int64  // notifications that a client has caused
	lastWrite     string // the event and the key of the latest one
	lost          bool   // some notifications have been lost since the last check began
	full          bool   // some keys have not fit in the cluster since then
	interruptions int64  // subscriptions that have ended
	// problem is the reason why the scanner is not subscribed, or nil if it is.
	problem error
	// pings counts the PINGs that have been sent, and pongs those that are no longer outstanding.
	pings, pongs int64
}

func (c *changedKeys) update(change func(*notificationState)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.notificationState)
}

func (c *changedKeys) state() notificationState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.notificationState
}

// ignore selects the keys whose notifications do not count as writes. Those keys are still copied.
func (c *changedKeys) ignore(keys ignoredKeys) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ignored, c.ignoredCounts = keys, map[string]int64{}
}

// ignoredEvents returns the number of events in each group for the ignored keys, since ignore was last called.
func (c *changedKeys) ignoredEvents() map[string]int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.ignoredCounts)
}

// observe records a notification.
func (c *changedKeys) observe(db int, event, key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	previous := c.latest
	c.latest = notification{db, event, key}
	switch {
	case event == "keymiss": // Nothing has changed, and copying the key would cause the event again.
		return
	case event == "hexpired": // The cluster knows the expiry and hides the field, so the hash need not be copied.
		return
	case event == "expired", event == "evicted":
	case event == "del" && previous == notification{db, "hexpired", key}: // The last field of a hash has expired.
	case c.ignored.match(key):
		if len(c.ignoredCounts) < maxIgnoredEvents {
			c.ignoredCounts[eventGroup(event)]++
		}
	default:
		c.writes, c.lastWrite = c.writes+1, event+" "+key[:min(len(key), 100)]
	}
	c.add(db, key)
}

// add adds a key to the set. The caller must hold c.mu.
func (c *changedKeys) add(db int, key string) {
	switch _, known := c.keys[db][key]; {
	case known:
	case c.bytes >= maxChangedBytes:
		c.lost = true
	default:
		if c.keys[db] == nil {
			c.keys[db] = map[string]struct{}{}
		}
		c.keys[db][key], c.bytes = struct{}{}, c.bytes+len(key)+changedKeyOverhead
	}
}

// take empties the set, and returns its keys by database.
func (c *changedKeys) take() (keys [keyspace.Databases][]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for db := range keys {
		keys[db], c.keys[db] = slices.Collect(maps.Keys(c.keys[db])), nil
	}
	c.bytes = 0
	return keys
}

// putBack adds the result of take to the set again.
func (c *changedKeys) putBack(keys [keyspace.Databases][]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for db := range keys {
		for _, key := range keys[db] {
			c.add(db, key)
		}
	}
}

// startListening subscribes to the master's notifications, and does so again after each failure until the attempt
// ends. It fails only if the master forbids the subscription. A server at maxmemory refuses subscriptions too, but the
// import can then continue without notifications.
func (s *scanner) startListening() error {
	conn, err := s.subscribe()
	if isRefusal(err) {
		return err
	}
	go func() {
		for pause := phases.MinRetryDelay; ; pause = min(2*pause, phases.MaxRetryDelay) {
			if err == nil {
				pause, err = phases.MinRetryDelay, s.listen(conn)
				s.changes.update(func(n *notificationState) { n.problem, n.lost = err, true })
				s.job.updateStatus(s.describeNotifications)
				if s.ctx.Err() == nil {
					s.job.Log.Warn("import lost keyspace notifications", "master", s.addr, "error", err)
				}
			}
			if errors.As(fatalIfRefused(err), &fatalError{}) {
				s.cancel(fatalIfRefused(err))
			}
			if sleep(s.ctx, pause) != nil {
				return
			}
			conn, err = s.subscribe()
		}
	}()
	return nil
}

func (s *scanner) subscribe() (conn *sourceConn, err error) {
	defer func() {
		s.changes.update(func(n *notificationState) { n.lost, n.problem = n.lost || n.problem != nil, err })
	}()
	if conn, err = s.dialer.dial(s.ctx, s.addr); err != nil {
		return nil, err
	}
	if _, err := conn.do("PSUBSCRIBE", eventPattern); err != nil {
		conn.close()
		return nil, err
	}
	return conn, nil
}

// listen records the notifications on a subscribed connection until it fails, and then closes it.
func (s *scanner) listen(conn *sourceConn) error {
	ctx, cancel := context.WithCancel(s.ctx)
	var pinger sync.WaitGroup
	defer func() {
		cancel()
		conn.close()
		pinger.Wait()
		s.changes.update(func(n *notificationState) { n.pongs, n.interruptions = n.pings, n.interruptions+1 })
	}()
	pinger.Go(func() {
		// Write errors are not reported here, because the read below then fails too. Sentinels announce a failover
		// on helloChannel, which is silent if the source has none.
		for err := conn.send("SUBSCRIBE", helloChannel); err == nil && sleep(ctx, pingInterval) == nil; {
			s.changes.update(func(n *notificationState) { n.pings++ })
			err = conn.send("PING")
		}
	})
	for in := client.NewBufferedConn(conn.socket, conn.in); ; {
		v, err := in.Read(replyTimeout)
		if err != nil {
			return err
		}
		switch kind := string(replyElem(v, 0).Text); {
		case kind == "pong" || string(v.Text) == "PONG":
			s.changes.update(func(n *notificationState) { n.pongs++ })
		case kind == "message":
			s.job.failover.observe([][]byte{[]byte("PUBLISH"), replyElem(v, 1).Text, replyElem(v, 2).Text})
		case kind == "pmessage":
			if err := s.observe(string(replyElem(v, 2).Text), replyElem(v, 3).Text); err != nil {
				return err
			}
		}
	}
}

// observe records a message on a channel that matches eventPattern.
func (s *scanner) observe(channel string, key []byte) error {
	number, event, _ := strings.Cut(strings.TrimPrefix(channel, eventPrefix), "__:")
	switch db, err := strconv.ParseUint(number, 10, 31); {
	case err != nil || s.isUnowned(key): // A client has published the message, or no client can read the key.
	case db >= keyspace.Databases && event != "keymiss":
		return fatalError{fmt.Errorf("the source wrote to database %d: %s", db, databaseAdvice)}
	default:
		s.changes.observe(int(db), event, string(key))
	}
	return nil
}

// awaitNotifications waits until the notifications that the master has sent so far have arrived or been lost.
func (s *scanner) awaitNotifications(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, replyTimeout,
		fmt.Errorf("the notifications of %s are delayed; try again", s.addr))
	defer cancel()
	sent := s.changes.state().pings
	return waitUntil(ctx, func() bool {
		n := s.changes.state()
		return n.problem != nil || n.pongs > sent
	})
}

// describeNotifications sets the status's warning about the notifications of all masters.
func (a *attempt) describeNotifications(s *Status) {
	if a.ctx.Err() != nil { // The attempt has closed its own subscriptions.
		return
	}
	var silent []string
	var problem error
	lost, full := false, false
	for _, l := range a.links {
		n := l.scanner.changes.state()
		lost, full, problem = lost || n.lost, full || n.full, cmp.Or(problem, n.problem)
		if n.writes == 0 {
			silent = append(silent, l.addr)
		}
	}
	switch {
	case full:
		s.Notifications = "some changes were not copied, because a node has reached maxmemory. Run `troupe import " +
			"check` to delete stale keys and copy those changes"
	case problem != nil:
		s.Notifications = "the import receives no keyspace notifications, because " + problem.Error() + ". The " +
			"switch takes longer, because it has to copy the changes"
	case len(silent) > 0:
		s.Notifications = "no keyspace notification of a write has arrived from " + strings.Join(silent, ", ") +
			". Unless it is idle, make sure that its notify-keyspace-events is EA. Otherwise the cluster does not " +
			"follow its changes, and the switch takes longer, because it has to copy them"
	case lost:
		s.Notifications = "keyspace notifications have been lost, so some keys may be out of date. Run `troupe " +
			"import check` to copy them now instead of during the switch"
	default:
		s.Notifications = ""
	}
}
