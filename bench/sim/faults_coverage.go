package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/node/control"
)

// loseFullCoverage crashes a primary and its replica under cluster-require-full-coverage. The other nodes must refuse
// commands for an available shard until the primary returns.
func loseFullCoverage(c *cluster) {
	l, ok := c.balancedLayout()
	if !ok {
		return
	}
	c.insist(l.leader(), "CONFIG", "SET", "cluster-require-full-coverage", "yes")
	primary := l.machines[l.status.Shards[0].Primary]
	replica := l.replicaOf(primary)
	available := l.status.Shards[slices.IndexFunc(l.status.Shards, func(s control.ShardStatus) bool {
		return l.machines[s.Primary] != primary && l.machines[s.Primary] != replica
	})]
	key := keyIn(available)
	c.crash(primary)
	c.crash(replica)
	time.Sleep(failureDetectionTime + 2*time.Second) // The catalog may have to elect a leader first.
	const down, readOnly = "CLUSTERDOWN The cluster is down", "CLUSTERDOWN The cluster is down and only accepts read"
	const read, write = "return redis.call('GET', ARGV[1])", "return redis.call('SET', ARGV[1], 'v')"
	c.expectEverywhere(down, "SET", key, "v")
	c.expectEverywhere(down, "GET", key)
	c.expectEverywhere(down, "EVAL", read, "0", key)
	c.expectEverywhere("", "EVAL", "return 1", "0")
	c.expectEverywhere("", "SPUBLISH", key, "message")
	watcher := c.connect(c.running()[0])
	defer watcher.close()
	_, _ = watcher.do("WATCH", key) // The client ignores the error.

	c.insist(c.running()[0], "CONFIG", "SET", "cluster-allow-reads-when-down", "yes",
		"cluster-allow-pubsubshard-when-down", "no")
	time.Sleep(time.Second)
	c.expectEverywhere(readOnly, "SET", key, "v")
	c.expectEverywhere(readOnly, "EVAL", write, "1", key, key)
	c.expectEverywhere("", "GET", key)
	c.expectEverywhere("", "EVAL", read, "1", key, key)
	c.expectEverywhere(down, "SPUBLISH", key, "message")

	c.restartStopped()
	c.insist(c.running()[0], "SET", key, "v")
	_, _ = watcher.do("MULTI")
	if _, err := watcher.do("EXEC"); err == nil || !strings.HasPrefix(err.Error(), "EXECABORT") {
		c.journal.fail(fmt.Errorf("EXEC after a refused WATCH returned the error %v", err))
	}
}

// expectEverywhere fails the run unless the command fails on every running node with an error that begins with
// wantErr, or succeeds if wantErr is empty.
func (c *cluster) expectEverywhere(wantErr string, args ...string) {
	for _, m := range c.running() {
		_, err := c.command(m, args...)
		if (err == nil) != (wantErr == "") || err != nil && !strings.HasPrefix(err.Error(), wantErr) {
			c.journal.fail(fmt.Errorf("%q on %s returned the error %v, want %q", args, m, err, wantErr))
		}
	}
}
