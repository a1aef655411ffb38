package session_test

import (
	"io"
	"strings"
	"testing"
)

// clientInfo returns the value of a field of CLIENT INFO.
func (c *rawClient) clientInfo(field string) string {
	_, rest, _ := strings.Cut(c.do("CLIENT", "INFO"), " "+field+"=")
	value, _, _ := strings.Cut(rest, " ")
	return value
}

// Watching a key again has no effect. In particular, it does not forget a change since the first WATCH.
func TestRepeatedWatch(t *testing.T) {
	t.Parallel()
	tc := newTestCluster(t, 2, false)
	c, writer := tc.dial(0), tc.dial(1)
	local, remote := keyInShard(0, 1), keyInShard(1, 1)
	expectWatches := func(want string) {
		t.Helper()
		if got := c.clientInfo("watch"); got != want {
			t.Errorf("the client watches %s keys, want %s", got, want)
		}
	}
	c.doAll(times(100, "WATCH", remote, remote))
	expectWatches("1")
	writer.expect("SET "+remote+" x", "+OK")
	c.expect("WATCH "+remote+" "+local, "+OK", "SELECT 1", "+OK", "WATCH "+remote, "+OK", "SELECT 0", "+OK")
	expectWatches("3")
	c.expect("MULTI", "+OK", "GET "+remote, "+QUEUED", "EXEC", "*[]")

	c.expect("WATCH "+remote, "+OK", "UNWATCH", "+OK", "WATCH "+remote, "+OK")
	expectWatches("1")
	c.expect("MULTI", "+OK", "GET "+remote, "+QUEUED", "EXEC", "*[$x]")
	tc.await("the shards to drop the watches", func() bool { return c.info("total_watched_keys") == "0" })
}

// As in Redis, the queued commands of a transaction count toward client-query-buffer-limit.
func TestQueuedCommandsAreLimited(t *testing.T) {
	t.Parallel()
	tc := newTestCluster(t, 1, false)
	c, observer := tc.dial(0), tc.dial(0)
	observer.expect("CONFIG SET client-query-buffer-limit 1mb", "+OK")
	set := []string{"SET", "k", strings.Repeat("x", 100<<10)}
	c.expect("MULTI", "+OK")
	c.doAll(times(10, set...))
	c.sendAll(pipeline{set})
	if _, err := io.Copy(io.Discard, c.in); err != nil {
		t.Fatal("the connection was not closed: ", err)
	}
	observer.expect("EXISTS k", ":0")
	if got := observer.info("client_query_buffer_limit_disconnections"); got != "1" {
		t.Errorf("%s clients were disconnected, want 1", got)
	}
}
