package robustness

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
)

const (
	checklistPage = "../../docs/operating/checklist.md"
	// checklistMemory replaces the page's maxmemory. It is less than the 100 MB that overfill writes.
	checklistMemory = "16mb"
)

// findInChecklist returns the first group of the first match of a regular expression after a heading of the checklist.
func findInChecklist(t *testing.T, heading, pattern string) string {
	t.Helper()
	match := regexp.MustCompile("(?s)" + heading + "\n.*?" + pattern).FindStringSubmatch(readText(t, checklistPage))
	if match == nil {
		t.Fatalf("%s has no match for %s after %q", checklistPage, pattern, heading)
	}
	return match[1]
}

// startFromChecklist starts the cluster that the checklist describes under a heading, and creates its user. The nodes
// get the page's configuration file with other addresses and paths, and also have a plaintext port for the harness.
func startFromChecklist(t *testing.T, heading string) *cluster {
	const block = "```conf\n(.*?)```"
	conf := findInChecklist(t, "Start the cluster", block) + findInChecklist(t, heading, block)
	if heading == "Cache" {
		conf = strings.Replace(conf, "backup-url", "# backup-url", 1)
	}
	count, _ := strconv.Atoi(findInChecklist(t, heading, `Run (\d) nodes`))
	root, archive := t.TempDir(), t.TempDir()
	c := newCluster(t, count, "--shards", "15", "--maxmemory", checklistMemory)
	c.pass, c.autoSplit = "secret", true
	putFile(t, filepath.Join(root, "password"), c.pass)
	cert := launch(t, nil, "cert", "127.0.0.1", "--out", root)
	if cert.exitCode(t) != 0 {
		t.Fatal(cert.stderr.String())
	}
	for i, n := range c.nodes {
		n.name, n.bootstraps, n.noPass = fmt.Sprint("node", i+1), false, true
		n.dir, n.confFile = filepath.Join(root, n.name), filepath.Join(root, n.name+".conf")
		putFile(t, n.confFile, fmt.Sprintln("tls-port", freePorts(t, 1)[0])+strings.NewReplacer(
			"node1.example.com", n.host, "zone-a", fmt.Sprint("zone-", i%3), "/mnt/backups", archive,
			"/etc/troupe/tls", filepath.Join(root, n.host), "/etc/troupe", root).Replace(conf))
	}
	c.start(c.nodes...)
	c.awaitRedundancy()
	c.nodes[0].mustRun(strings.ReplaceAll(findInChecklist(t, "first client", "(ACL SETUSER.*?)`"), "'", ""))
	if heading != "Cache" {
		c.awaitPoint(archive)
	}
	return c
}

// awaitRedundancy waits until every node says that any one of them can be stopped.
func (c *cluster) awaitRedundancy() {
	c.t.Helper()
	for _, n := range c.nodes {
		c.await("all voters at "+n.name, func() string {
			st, err := n.status()
			if err != nil || len(st.Voters) != len(c.nodes) {
				return fmt.Sprint(st, err)
			}
			return ""
		})
		n.expectCLI(fmt.Sprint("status --wait --wait-timeout ", clusterTimeout, " --pass ", c.pass), 0, "Any one node")
	}
}

// crashUnderLoad kills nodes at the same moment while the chain is writing, and returns the last acknowledged step.
func (chain *causalChain) crashUnderLoad(c *cluster, victims ...*node) int64 {
	stop := chain.start(c.nodes...)
	chain.awaitProgress(c)
	for _, n := range victims {
		n.signal(syscall.SIGSTOP)
	}
	for _, n := range victims {
		n.kill()
	}
	stop()
	return chain.acked.Load()
}

// checkLossOfNodes destroys the first nodes that store shard 0, with their disks. The others must have every
// acknowledged write and accept new ones. The victims then return with empty directories.
func (chain *causalChain) checkLossOfNodes(c *cluster, count int) {
	st := c.nodes[0].mustStatus()
	holders := slices.Insert(st.Shards[0].InSync, 0, st.Shards[0].Primary)
	var victims, survivors []*node
	for _, n := range c.nodes {
		if i := slices.Index(holders, memberOf(st, n.name).Number); i >= 0 && i < count {
			victims = append(victims, n)
		} else {
			survivors = append(survivors, n)
		}
	}
	acked := chain.crashUnderLoad(c, victims...)
	c.nodes = append(survivors, victims...)
	chain.checkSurvived(c, acked)
	survivors[0].awaitReply("OK", "SET", "written-later", "1")
	for _, n := range victims {
		if err := os.RemoveAll(n.dir); err != nil {
			c.t.Fatal(err)
		}
	}
	c.start(victims...)
	c.awaitRedundancy()
}

// checkSurvived waits until the first node serves all keys, and checks that they include the step acked. It reads them
// with one command, because the step after that may still take effect.
func (chain *causalChain) checkSurvived(c *cluster, acked int64) {
	c.t.Helper()
	var keys []string
	var steps []int64
	for step := acked - chainLinks + 1; step <= acked; step++ {
		for _, key := range chainKeys(step % chainLinks) {
			keys, steps = append(keys, key), append(steps, step)
		}
	}
	client := c.nodes[0].client(1)
	c.await("all keys to be served", func() string {
		values, err := client.MGet(c.t.Context(), keys...).Result()
		if err != nil {
			return err.Error()
		}
		for i, value := range values {
			if got, _ := strconv.ParseInt(fmt.Sprint(value), 10, 64); got < steps[i] {
				c.t.Fatalf("%s is %v, but step %d was acknowledged", keys[i], value, steps[i])
			}
		}
		return ""
	})
}

// overfill writes more than the cluster can hold, as the checklist's user. It returns the number of those keys that
// have disappeared, and the error that stopped it, if any.
func (c *cluster) overfill() (evicted int, err error) {
	app := redis.NewClient(&redis.Options{
		Addr: c.nodes[0].addr(), Username: "app", Password: "PASSWORD", ReadTimeout: waitTimeout,
	})
	defer app.Close()
	var keys []string
	value := strings.Repeat("x", 100_000)
	for len(keys) < 1000 && err == nil {
		key := fmt.Sprint("filler", len(keys))
		err = app.Set(c.t.Context(), key, value, 0).Err()
		if err == nil {
			keys = append(keys, key)
		}
	}
	kept, readErr := app.Exists(c.t.Context(), keys...).Result()
	if readErr != nil {
		c.t.Fatal(err, readErr)
	}
	return len(keys) - int(kept), err
}

func (c *cluster) checkRefusalWhenFull() {
	c.t.Helper()
	evicted, err := c.overfill()
	if evicted != 0 || !redis.HasErrorPrefix(err, "OOM") {
		c.t.Fatalf("the full cluster evicted %d keys and returned %v; want only OOM", evicted, err)
	}
}

func TestChecklistForCache(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	c, chain := startFromChecklist(t, "Cache"), &causalChain{t: t}
	chain.checkLossOfNodes(c, 1)

	c.expectedError = "data lost"
	chain.crashUnderLoad(c, c.nodes...)
	c.start(c.nodes...)
	c.awaitRedundancy()
	if keys := c.nodes[0].mustDo("DBSIZE"); keys != "0" {
		t.Errorf("the cache restarted with %s keys", keys)
	}

	evicted, err := c.overfill()
	if evicted == 0 || err != nil {
		t.Errorf("the full cache evicted %d keys and returned %v; want only evictions", evicted, err)
	}
}

func TestChecklistForQueue(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	c, chain := startFromChecklist(t, "Queue"), &causalChain{t: t}
	hub := c.awaitHub(c.nodes[0])
	if copies := hub.mustStatus().ReplicationFactor; copies != len(c.nodes) {
		t.Errorf("%d of %d nodes store the jobs", copies, len(c.nodes))
	}
	chain.checkLossOfNodes(c, 1)

	acked := chain.crashUnderLoad(c, c.nodes...)
	c.start(c.nodes...)
	chain.checkSurvived(c, acked)
	c.awaitRedundancy()

	c.checkRefusalWhenFull()
	c.awaitHub(c.nodes[0])
}

func TestChecklistForSystemOfRecord(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	c, chain := startFromChecklist(t, "System of record"), &causalChain{t: t}
	chain.checkLossOfNodes(c, 2)

	// A cluster that had not synced every write would roll back after this. TestRealPowerFailures covers the disks.
	acked := chain.crashUnderLoad(c, c.nodes...)
	for _, n := range c.nodes {
		n.simulateReboot()
	}
	c.start(c.nodes...)
	chain.checkSurvived(c, acked)
	c.awaitRedundancy()

	c.checkRefusalWhenFull()

	// After a failure, a shard has a single copy too briefly for a test to rely on.
	c.nodes[0].mustRun("CONFIG SET replication-factor 1")
	c.nodes[0].awaitReply("NOREPLICAS", "DEL", "written-later")
}
