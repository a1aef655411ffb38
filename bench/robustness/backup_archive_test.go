package robustness

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/backup/restore"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
	"github.com/troupedb/troupe/shard/storage/objectstore"
)

// A ledger runs numbered transfers between accounts on all shards. Each transfer also stores its number in its client's
// counter, so the counters in a restore point determine every balance.
type ledger struct {
	t       *testing.T
	mu      sync.Mutex
	clients [ledgerClients][]ledgerTransfer // the last transfer of each client may be unacknowledged
}

type ledgerTransfer struct {
	from, to, amount int
	began, acked     time.Time
}

const ledgerClients, ledgerAccounts = 6, 40

// ledgerScript does nothing if the transfer has already run, so a client can repeat it after an unknown outcome.
const ledgerScript = `local done = tonumber(redis.call('GET', KEYS[1]) or 0)
if done + 1 == tonumber(ARGV[1]) then
  redis.call('DECRBY', KEYS[2], ARGV[2]) redis.call('INCRBY', KEYS[3], ARGV[2]) return redis.call('INCR', KEYS[1])
end
return done`

func ledgerCounter(client int) string { return fmt.Sprintf("transfers:%d:done", client) }
func ledgerAccount(i int) string      { return "account:" + strconv.Itoa(i) }

func startLedger(c *cluster, seed uint64) (l *ledger, stop func()) {
	l = &ledger{t: c.t}
	var nodes []*redis.Client
	for _, n := range c.nodes {
		nodes = append(nodes, n.client(ledgerClients))
	}
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	for client := range ledgerClients {
		running.Go(func() { l.run(ctx, client, nodes, rand.New(rand.NewPCG(seed, uint64(client)))) })
	}
	stop = func() {
		cancel()
		running.Wait()
	}
	c.t.Cleanup(stop)
	return l, stop
}

func (l *ledger) run(ctx context.Context, client int, nodes []*redis.Client, random *rand.Rand) {
	for number := 1; ctx.Err() == nil; number++ {
		tr := ledgerTransfer{
			from: random.IntN(ledgerAccounts), to: random.IntN(ledgerAccounts), amount: 1 + random.IntN(1000),
			began: time.Now(),
		}
		keys := []string{ledgerCounter(client), ledgerAccount(tr.from), ledgerAccount(tr.to)}
		for ; ctx.Err() == nil && tr.acked.IsZero(); time.Sleep(trafficPause) {
			done, err := nodes[random.IntN(len(nodes))].Eval(ctx, ledgerScript, keys, number, tr.amount).Int()
			if err == nil && done != number {
				l.t.Errorf("client %d sent transfer %d, but its counter is %d", client, number, done)
				return
			}
			if err == nil {
				tr.acked = time.Now()
			}
		}
		l.mu.Lock()
		l.clients[client] = append(l.clients[client], tr)
		l.mu.Unlock()
	}
}

var restoredPoint = regexp.MustCompile(`Restoring the point at (\S+),`)

// checkRestore restores a point into a node and checks it, once the clients have stopped. It returns the point's time,
// and when the first transfer that it lacks was acknowledged, which is zero if it lacks none.
func (l *ledger) checkRestore(into *node, args ...string) (point, firstLost time.Time) {
	l.t.Helper()
	out, err := into.cliCommand(append([]string{"restore", "--replace", "--yes"}, args...)...).CombinedOutput()
	if err != nil || bytes.Contains(out, []byte("WARNING")) {
		l.t.Fatalf("restore %v: %v\n%s", args, err, out)
	}
	if point, err = time.Parse(time.RFC3339, string(restoredPoint.FindSubmatch(out)[1])); err != nil {
		l.t.Fatal(err)
	}
	conn := dial(l.t, into.addr())
	defer conn.Close()
	get := func(key string) int {
		v, err := conn.Do(waitTimeout, "GET", key)
		n, parseErr := strconv.Atoi(cmp.Or(string(v.Text), "0"))
		if err != nil || parseErr != nil {
			l.t.Fatalf("%s: %s %v", key, v.Format(), err)
		}
		return n
	}
	var balances [ledgerAccounts]int
	for client, transfers := range l.clients {
		done := get(ledgerCounter(client))
		for _, tr := range transfers[:done] {
			balances[tr.from] -= tr.amount
			balances[tr.to] += tr.amount
		}
		// A point's time is rounded down to a millisecond.
		if done > 0 && transfers[done-1].began.After(point.Add(time.Millisecond)) {
			l.t.Errorf("the point at %v has a transfer that began at %v", point, transfers[done-1].began)
		}
		if done < len(transfers) && !transfers[done].acked.IsZero() &&
			(firstLost.IsZero() || transfers[done].acked.Before(firstLost)) {
			firstLost = transfers[done].acked
		}
	}
	if !firstLost.IsZero() && firstLost.Before(point) {
		l.t.Errorf("the point at %v lacks a transfer that was acknowledged at %v", point, firstLost)
	}
	for i, want := range balances {
		if got := get(ledgerAccount(i)); got != want {
			l.t.Errorf("at %v, account %d has %d, want %d", point, i, got, want)
		}
	}
	return point, firstLost
}

// awaitPoint waits for a new restore point, and returns the archive that has it.
func (c *cluster) awaitPoint(dir string) (h *restore.History) {
	c.t.Helper()
	began := time.Now()
	c.await("a restore point", func() string {
		var err error
		h, err = restore.Open(c.t.Context(), objectstore.NewDir(dir))
		if err != nil {
			return err.Error()
		}
		if h.Newest().Time.Before(began) {
			return fmt.Sprint("the newest is from ", h.Newest().Time)
		}
		return ""
	})
	return h
}

// awaitRejoined waits until a restarted node has shards again, and all shards are available and replicated. After a
// split, the nodes need not have the same number of shards.
func (c *cluster) awaitRejoined(n *node) {
	c.t.Helper()
	c.await(n.name+" to have shards", func() string {
		st, err := n.status()
		if err != nil {
			return err.Error()
		}
		if m := memberOf(st, n.name); m == nil || m.State != "up" || m.Shards == 0 {
			return fmt.Sprintf("it is %+v", m)
		}
		if slices.ContainsFunc(st.Shards, func(s control.ShardStatus) bool { return !s.Up || s.To != 0 }) {
			return "a shard is unavailable or moving"
		}
		return missingReplicas(st)
	})
}

// maxLostWrites is how far back the writes may go that are lost when a whole cluster is destroyed.
const maxLostWrites = 5 * time.Second

// TestPointInTimeRecovery runs transfers while nodes are killed and shards split, and then destroys the whole cluster.
// Random points and the newest point must restore into a cluster of another size, with exactly the right balances.
func TestPointInTimeRecovery(t *testing.T) {
	slowtest.Nightly(t)
	for name, start := range map[string]func(*testing.T, int, ...string) *cluster{
		"persistent": startWithDirs, "ephemeral": startCluster,
	} {
		t.Run(name, func(t *testing.T) {
			dir, seed := t.TempDir(), testSeed(t)
			c := start(t, 3, append([]string{"--replication-factor", "2", "--backup-url", dir}, splitFlags...)...)
			c.awaitInSync(c.nodes...)
			c.nodes[0].mustDo("CONFIG", "SET", "backup-interval", "200ms")
			c.nodes[0].mustDo("TROUPE", "KEY-PATTERN", "ADD", "transfers:*:")
			l, stop := startLedger(c, seed)
			random := rand.New(rand.NewPCG(seed, ledgerClients))
			for round, i := range random.Perm(len(c.nodes)) { // The catalog's leader is among them.
				c.awaitPoint(dir)
				c.splitBothWays(2 * round)
				c.nodes[i].kill()
				c.nodes[i].checkLog()
				c.awaitPoint(dir)
				c.start(c.nodes[i])
				c.awaitRejoined(c.nodes[i])
			}

			const defaultInterval = 2 * time.Second
			c.nodes[0].mustDo("CONFIG", "SET", "backup-interval", defaultInterval.String())
			c.awaitPoint(dir)
			h := c.awaitPoint(dir)
			time.Sleep(time.Duration(random.Int64N(int64(defaultInterval))))
			destroyed := time.Now()
			c.destroy()
			stop()

			if events, err := h.Events(t.Context(), time.Time{}, 10); err != nil || len(events.List) > 0 {
				t.Errorf("the backup did not continue without a gap: %+v %v", events.List, err)
			}
			if out, err := exec.Command(c.nodes[0].cmd.Path, "backup", "verify", dir).CombinedOutput(); err != nil {
				t.Errorf("backup verify: %v\n%s", err, out)
			}
			into := startCluster(t, 2, "--shards", "6").nodes[0]
			l.checkRandomPoints(into, dir, h, random)
			if got := into.mustStatus().KeyPatterns; !slices.Equal(got, []string{"transfers:*:"}) {
				t.Errorf("the restored cluster has the key patterns %q", got)
			}
			lost := time.Duration(0)
			if _, firstLost := l.checkRestore(into, dir); !firstLost.IsZero() {
				lost = destroyed.Sub(firstLost)
			}
			t.Logf("the writes of the last %.2f s were lost", lost.Seconds())
			if slowtest.TimeLimits() && lost > maxLostWrites {
				t.Errorf("the writes of the last %v were lost, want at most %v", lost, maxLostWrites)
			}
		})
	}
}

// checkRandomPoints restores 20 different points, or all if there are fewer.
func (l *ledger) checkRandomPoints(into *node, dir string, h *restore.History, random *rand.Rand) {
	var points []time.Time
	for at := h.Newest().Time; !at.Before(h.Oldest().Time); at = points[len(points)-1].Add(-time.Millisecond) {
		m, err := h.Find(l.t.Context(), at)
		if err != nil {
			l.t.Fatal(err)
		}
		points = append(points, m.Time)
	}
	checked := random.Perm(len(points))[:min(len(points), 20)]
	for _, i := range checked {
		if got, _ := l.checkRestore(into, dir, "--at", restore.FormatTime(points[i])); !got.Equal(points[i]) {
			l.t.Errorf("restored the point at %v, want %v", got, points[i])
		}
	}
	l.t.Logf("restored %d of %d points, which span %d transfers",
		len(checked), len(points), len(slices.Concat(l.clients[:]...)))
}

// destroy kills all nodes at once, and deletes their disks.
func (c *cluster) destroy() {
	for _, n := range c.nodes {
		_ = n.cmd.Process.Kill() // The next loop waits for it.
	}
	for _, n := range c.nodes {
		n.kill()
		if err := os.RemoveAll(n.dir); err != nil {
			c.t.Fatal(err)
		}
	}
}

// TestRestoreInterruptedByCrash kills the node that is loading a restore. The partial data must reach neither clients
// nor a restore point, and repeating the restore must bring all keys back.
func TestRestoreInterruptedByCrash(t *testing.T) {
	slowtest.Nightly(t)
	const keys, batch = 1_000_000, 10_000
	dir := t.TempDir()
	c := startWithDirs(t, 3, "--replication-factor", "2", "--backup-url", dir, "--shards", "6")
	c.awaitInSync(c.nodes...)
	c.expectedError = "import failed"
	loader, other := c.nodes[0], c.nodes[1]
	other.mustDo("CONFIG", "SET", "backup-interval", "200ms")
	for first := 0; first < keys; first += batch {
		args := []string{"MSET"}
		for i := range batch {
			args = append(args, "key:"+strconv.Itoa(first+i), "value")
		}
		other.mustDo(args...)
	}
	c.awaitPoint(dir)

	interrupted := startProcess(t, loader.cliCommand("restore", dir, "--replace", "--yes"))
	eventuallySlow(t, "the restore to load keys", func() bool { return importStatus(t, loader.addr()).Keys > 0 })
	loader.kill()
	crashed := time.Now()
	<-interrupted.done
	c.start(loader)
	c.awaitRejoined(loader)
	eventuallySlow(t, "the import to fail", func() bool {
		return importStatus(t, other.addr()).Phase == phases.Failed
	})
	expectRefusal := func() {
		t.Helper()
		expectReply(t, other.addr(), "LOADING", "GET", "key:1")
		expectReply(t, other.addr(), "READONLY", "SET", "key:1", "x")
	}
	expectRefusal()
	troupeImport(t, other.addr(), 1, "only a part of the keys", "status")

	// An attempt that fails before it loads anything must not pass the partial data off as complete.
	damaged := filepath.Join(t.TempDir(), "damaged.rdb")
	if err := os.WriteFile(damaged, []byte("REDIS0011"), 0o600); err != nil {
		t.Fatal(err)
	}
	troupeImport(t, other.addr(), 1, "only a part of the keys", damaged, "--yes")
	expectRefusal()

	out, err := other.cliCommand("restore", dir, "--replace", "--yes").CombinedOutput()
	if err != nil {
		t.Fatalf("restore: %v\n%s", err, out)
	}
	if point := string(restoredPoint.FindSubmatch(out)[1]); point > restore.FormatTime(crashed) {
		t.Errorf("a point was taken at %s, after the crash at %v", point, crashed)
	}
	expectReply(t, loader.addr(), strconv.Itoa(keys), "DBSIZE")
	loader.mustDo("SET", "key:1", "x")
	c.awaitPoint(dir)
}

// TestClusterStopTakesLastPoint verifies that a planned stop leaves every write in the archive, whichever node leads.
func TestClusterStopTakesLastPoint(t *testing.T) {
	slowtest.Nightly(t)
	dir := t.TempDir()
	c := startWithDirs(t, 3, "--replication-factor", "2", "--backup-url", dir, "--shards", "6")
	c.awaitInSync(c.nodes...)
	c.awaitPoint(dir)
	st := c.nodes[0].mustStatus()
	follows := func(n *node) bool { return memberOf(st, n.name).Number != st.Leader }
	follower := c.nodes[slices.IndexFunc(c.nodes, follows)]
	follower.mustDo("CONFIG", "SET", "backup-interval", "1h")
	time.Sleep(3 * time.Second) // The round that has already been scheduled passes.
	follower.mustDo("MSET", "a", "1", "b", "1", "c", "1")
	follower.mustDo("TROUPE", "STOP")
	for _, n := range c.nodes {
		n.exitCode(t)
	}
	into := startCluster(t, 1).nodes[0]
	if out, err := into.cliCommand("restore", dir).CombinedOutput(); !bytes.Contains(out, []byte("Restored 3 keys")) {
		t.Errorf("restore: %v\n%s", err, out)
	}
}
