//go:build browser

package robustness

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// TestConsoleReportsFailures checks that the console's headline tracks the cluster's health without user action, even
// when the node that serves the console fails.
func TestConsoleReportsFailures(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "--replication-factor", "2")
	a, b, victim := c.nodes[0], c.nodes[1], c.nodes[2]
	a.mustDo("SET", "k", "v")
	page := openTab(t, a.consoleURL())
	page.awaitText("h1", "The cluster is healthy. No action is needed.")
	page.awaitText(".detail", "factor of 2. Any one node can fail without data loss.")

	sentinel := b.client(1).PSubscribe(t.Context(), "+*")
	defer sentinel.Close()
	if _, err := sentinel.Receive(t.Context()); err != nil {
		t.Fatal(err)
	}

	// Record every headline in the page, because on a busy machine the test may miss a brief one.
	page.eval(`import("/state.js").then(s => s.headline.subscribe(f => ` +
		`document.head.append(Object.assign(document.createElement("headline"), {innerText: f.summary}))))`)
	page.awaitText("headline", "The cluster is healthy")
	victim.kill()
	t.Logf("the console reported the failure %v after the node was killed",
		page.awaitText("headline", "are unavailable").Round(time.Millisecond))
	if title := page.eval(`document.title.endsWith(document.querySelector("h1").innerText)`); title != "true" {
		t.Error("the page title does not match the headline")
	}
	page.awaitText("h1", victim.name+" is down. All data is available.")
	master := fmt.Sprintf("%s %s %d", victim.name, victim.host, victim.port)
	for _, want := range []string{"+sdown: master " + master, "+odown: master " + master,
		"+failover-end: master " + master, "+switch-master: " + master + " 127.0.0.1 "} {
		for got, err := any(nil), error(nil); !strings.Contains(fmt.Sprint(got), want); {
			if got, err = sentinel.ReceiveTimeout(t.Context(), waitTimeout); err != nil {
				t.Fatalf("Sentinel's %s: %v", want, err)
			}
		}
	}
	if out := outputOf(t, "cluster", "status", "--port", fmt.Sprint(a.port)); !strings.HasPrefix(out,
		victim.name+" is down. All data is available.") {
		t.Errorf("troupe cluster status does not match the console: %s", out)
	}

	// When the node that serves it fails, the console switches to another node without a reload.
	victim.start()
	victim.awaitStart()
	c.awaitBalanced(c.nodes...)
	page.awaitText("h1", "The cluster is healthy")
	page.eval(`(window.mark = "still the same page")`)
	page.awaitText("#connection", "Connected to "+a.name)
	a.kill()
	start := time.Now()
	for strings.Contains(page.eval(`document.querySelector("#connection").innerText`), "Connected to "+a.name) {
		if time.Since(start) > waitTimeout {
			t.Fatal("the console did not switch to another node")
		}
		time.Sleep(20 * time.Millisecond)
	}
	page.awaitText("#connection", "Connected to ")
	t.Logf("the console switched nodes %v after its own node was killed", time.Since(start).Round(time.Millisecond))
	if mark := page.eval("window.mark"); mark != "still the same page" {
		t.Error("the page was reloaded")
	}

	// The last stats of a paused node stay visible and are marked as stale.
	page.eval(`(location.hash = "cluster")`)
	paused := b
	if strings.Contains(page.eval(`document.querySelector("#connection").innerText`), "Connected to "+b.name) {
		paused = victim
	}
	// A node collects other nodes' stats only while a browser is connected to it. Wait until it has stats for the node
	// that is about to be paused.
	page.eval(`import("/state.js").then(s => s.view.subscribe(v => v.nodes.filter(n => n.age >= 0).forEach(n =>
		document.head.append(Object.assign(document.createElement("seen"), {innerText: n.name})))))`)
	page.awaitText("seen", paused.name)
	paused.signal(syscall.SIGSTOP)
	defer paused.signal(syscall.SIGCONT)
	page.awaitText(".card h3", "; stats are ")
}

// TestConsoleIsReadOnlyUntilUnlocked checks that the console rejects writes until it is unlocked. It also checks that a
// button shows its equivalent command, which works from any client.
func TestConsoleIsReadOnlyUntilUnlocked(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	page := openTab(t, a.consoleURL())
	page.awaitText("#lock", "Read-only")
	page.typeCommand("SET k 1")
	page.awaitText("#output", "Not executed: the console is read-only.")
	page.eval(`(location.hash = "cluster")`)
	page.click(".button", "Drain")
	page.awaitText("#output", "Not executed")
	if got := a.mustDo("DBSIZE"); got != "0" {
		t.Errorf("DBSIZE is %s, want 0", got)
	}

	command := page.eval(`[...document.querySelectorAll("[data-command]")].map(e => e.dataset.command).find(c => ` +
		`c.includes("DRAIN ` + b.name + `"))`)
	page.do(chromedp.KeyEvent("\x1b"), chromedp.KeyEvent("u"))
	page.awaitText("#lock", "Write access")
	page.typeCommand("SET k 1")
	page.awaitText("#output", "OK")
	page.typeCommand("FLUSHALL")
	page.awaitText("#output", "this deletes 1 key in all databases. To confirm, type: FLUSHALL "+c.name)
	if got := a.mustDo("GET", "k"); got != "1" {
		t.Errorf("k is %q", got)
	}
	if got := a.mustDo(strings.Fields(command)...); got != "OK" { // send it as redis-cli would
		t.Errorf("%s: %s", command, got)
	}
	page.awaitText(".card h3", "drain")
	page.eval(`(location.hash = "log")`)
	page.awaitText("main", "command=SET k … from=127.0.0.1:")
}

// TestConsoleKeepsSelectedDatabase checks that SELECT applies to the later commands, the Keys screen and its buttons,
// and that MULTI is refused.
func TestConsoleKeepsSelectedDatabase(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	a.mustDo("EVAL", `for _, db in ipairs{3, 0} do
		redis.call('SELECT', db)
		redis.call('MSET', 'victim', 1, 'opened', 'value in ' .. db, 'bulk:1', 1, 'bulk:2', 1)
	end
	redis.call('SET', 'bulk:3', 1)`, "0")
	page := openTab(t, a.consoleURL()+"#keys/bulk:*")
	page.awaitText("#prompt", "db0>")
	page.do(chromedp.KeyEvent("u"))
	page.awaitText("#lock", "Write access")
	page.click("#bulk-delete button", "Delete matching keys")
	page.awaitText("#confirm", "Delete 3 keys in database 0?")
	page.click("#confirm button", "Cancel")

	// The second command is entered before the first has been answered.
	page.eval(`["SELECT 3", "DEL victim"].forEach(line => {
		command.value = line
		command.dispatchEvent(new KeyboardEvent("keydown", {key: "Enter"}))
	})`)
	page.awaitText("#output", "db0> SELECT 3\nOK\ndb3> DEL victim\n(integer) 1")
	page.typeCommand("SELECT 16")
	page.awaitText("#output", "DB index is out of range")
	page.awaitText("#prompt", "db3>")
	page.typeCommand("MULTI")
	page.awaitText("#output", "db3> MULTI\nNot executed: ")
	page.typeCommand("FLUSHDB")
	page.awaitText("#output", "this deletes 3 keys in database 3.")

	page.click("#bulk-delete button", "Delete matching keys")
	page.confirm("Delete 2 keys in database 3?", "Delete keys")
	page.awaitText("#bulk-delete", "2 keys deleted in database 3.")
	page.open("keys/opened")
	page.awaitText(".key-value", "value in 3")
	page.click(".key-value .button", "Delete")
	page.confirm("from database 3", "Delete key")
	page.awaitText(".key-value", "This key no longer exists.")
	page.typeCommand("SELECT 0")
	page.awaitText(".key-value", "value in 0")
	if got := a.mustDo("INFO", "keyspace"); !strings.Contains(got, "db0:keys=5,") || strings.Contains(got, "db3") {
		t.Errorf("want 5 keys in database 0 and none in database 3: %s", got)
	}
}

// TestConsoleSplitsShard checks that the console's button and the command-line tool both split a shard, and that each
// shows the other's split.
func TestConsoleSplitsShard(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 2, "--replication-factor", "1", "--shards", "16").nodes[0]
	port := fmt.Sprint(a.port)
	page := openTab(t, a.consoleURL()+"#cluster")
	page.awaitText("#lock", "Read-only")
	page.do(chromedp.KeyEvent("u"))
	page.awaitText("#lock", "Write access")
	page.click(".button", "Split shard")
	page.do(chromedp.KeyEvent("\r"))
	page.click("#confirm .button", "Split")
	page.awaitText(".card h3", "slots 0 to 511")
	if out := outputOf(t, "cluster", "split", "1", "--port", port); !strings.Contains(out, "new shard 17") {
		t.Errorf("troupe cluster split: %s", out)
	}
	if out := outputOf(t, "cluster", "status", "--port", port); !strings.Contains(out, "split off shard 16") {
		t.Errorf("troupe cluster status: %s", out)
	}
	page.open("tasks")
	page.awaitText("main", "split off shard 17")
}

// TestConsoleFindsKeysAndSlowCommands checks that searching for an exact key name opens the key, and that keyboard
// shortcuts reach the slow commands and the other screens.
func TestConsoleFindsKeysAndSlowCommands(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a := c.nodes[0]
	a.mustDo("CONFIG", "SET", "slowlog-log-slower-than", "0")
	a.mustDo("HSET", "user:1842", "name", "Ada", "born", "1815")
	a.mustDo("HGETALL", "user:1842")
	page := openTab(t, a.consoleURL())
	page.awaitText("h1", "The cluster is healthy")
	page.do(chromedp.KeyEvent("/"))
	if at := page.eval("document.activeElement.id"); at != "find" {
		t.Fatalf("/ focused %q, want the search field", at)
	}
	page.eval(`(document.activeElement.value = "")`) // a real key press would not have inserted the slash
	page.do(chromedp.KeyEvent("user:1842\r"))
	page.awaitText(".key-value", "hash, 2 fields")
	page.awaitText(".elements", "Ada")
	page.do(chromedp.KeyEvent("g"), chromedp.KeyEvent("p"))
	page.awaitText("table", "HGETALL user:*")
	for _, screen := range []struct{ key, shows string }{{"c", "catalog leader"}, {"i", "console"},
		{"t", "No tasks are running."}, {"l", "Logs from all nodes."}, {"s", "maxmemory"}, {"o", "Commands"}} {
		page.do(chromedp.KeyEvent("g"), chromedp.KeyEvent(screen.key))
		page.awaitText("main", screen.shows)
	}
}

// TestConsolePagesThroughAnArray uses indexes that a JavaScript number cannot hold.
func TestConsolePagesThroughAnArray(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	a.mustDo(strings.Fields("ARSET readings 9007199254740993 " + strings.Repeat("old ", 100) + "newest")...)
	page := openKey(t, a.consoleURL(), "readings")
	page.awaitText(".key-value", "array, 101 elements")
	page.awaitText(".elements", "9007199254740993")
	page.click(".pager button", "Next")
	page.awaitText(".elements tbody tr:first-child", "newest")
}

func TestConsolePagesThroughAVectorSet(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	a.mustDo("EVAL", "for i = 100, 200 do redis.call('VADD', KEYS[1], 'VALUES', 2, i, 1, 'e' .. i) end", "1", "points")
	page := openKey(t, a.consoleURL(), "points")
	page.awaitText(".key-value", "vectorset, 101 elements")
	page.awaitText(".elements", "e199")
	page.click(".pager button", "Next")
	page.awaitText(".elements tbody tr:first-child", "e200")
}

// openKey opens the console at address and searches for a key.
func openKey(t *testing.T, address, key string) *tab {
	t.Helper()
	page := openTab(t, address)
	page.awaitText("main", "Commands")
	page.do(chromedp.KeyEvent("/"))
	page.eval(`(document.activeElement.value = "")`)
	page.do(chromedp.KeyEvent(key + "\r"))
	return page
}

// TestConsoleScreenshot writes the screenshot for the README. It runs only if TROUPE_PICTURE is set:
//
//	TROUPE_PICTURE=$PWD/docs/images/console.png go test ./bench/robustness -tags browser -run ConsoleScreenshot
func TestConsoleScreenshot(t *testing.T) {
	file := os.Getenv("TROUPE_PICTURE")
	if file == "" {
		t.Skip("TROUPE_PICTURE is not set")
	}
	c := newCluster(t, 3)
	c.name = "shop"
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	page := openTab(t, c.nodes[0].consoleURL())
	var load sync.WaitGroup
	for i := range 3 {
		client, r := c.nodes[i].client(4), rand.New(rand.NewPCG(1, uint64(i)))
		load.Go(func() {
			for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Millisecond) {
				pipe := client.Pipeline()
				for range 50 {
					user := fmt.Sprint("user:", r.IntN(100_000))
					pipe.Get(t.Context(), user)
					pipe.Get(t.Context(), fmt.Sprint("session:", r.IntN(100_000)))
					pipe.Set(t.Context(), user, strings.Repeat("x", 100+r.IntN(400)), 0)
				}
				_, _ = pipe.Exec(t.Context()) // missing keys are reported as errors
			}
		})
	}
	load.Wait()
	shot, err := chromedp.Run(page.ctx, chromedp.CaptureScreenshot())
	if err == nil {
		err = os.WriteFile(file, shot, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// manyNodesScript feeds a cluster of 100 nodes and 1,024 shards to the console's Cluster screen. It returns the number
// of node names shown and the median update time in milliseconds.
//
//nolint:lll // The lines of a raw string literal cannot be wrapped.
const manyNodesScript = `(async () => {
	const { view } = await import('/state.js'), one = view.value.nodes[0]
	const nodes = Array.from({ length: 100 }, (_, i) => ({ ...one, number: i + 1, name: 'node-' + (i + 1) }))
	const shards = () => Array.from({ length: 1024 }, (_, i) => ({ slots: [16 * i, 16 * i + 15], primary: i % 100 + 1, up: true, keys: 100, bytes: 1e6 * Math.random(), rate: 100 * Math.random() }))
	const drawn = () => new Promise(done => requestAnimationFrame(() => setTimeout(done)))
	view.value = { ...view.value, nodes, shards: shards() }
	await drawn()
	const times = []
	let names = 0 // counted immediately, because the node restores the real view every second
	for (let i = 0; i < 20; i++) {
		const next = { ...view.value, nodes, shards: shards() }, began = performance.now()
		view.value = next
		await Promise.resolve()
		document.body.offsetHeight
		times.push(performance.now() - began)
		names = Math.max(names, document.querySelectorAll('.thumbnails b').length)
		await drawn()
	}
	return names + ' ' + times.sort((a, b) => a - b)[10].toFixed(1)
})()`

// TestConsoleManyNodes checks that the console shows every node's name even in a large cluster.
func TestConsoleManyNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	page := openTab(t, c.nodes[0].consoleURL()+"#cluster")
	page.awaitText(".card h3", c.nodes[1].name)
	names, millis, _ := strings.Cut(page.awaitPromise(manyNodesScript), " ")
	t.Logf("an update of 100 nodes with 1,024 shards takes %s ms", millis)
	if names != "100" {
		t.Errorf("%s of 100 names are shown", names)
	}

	// The console must load no external resources and must be smaller than 150 KB.
	t.Logf("first paint after %s ms",
		page.eval(`Math.round(performance.getEntriesByName("first-contentful-paint")[0]?.startTime)`))
	const files = `performance.getEntries().filter(e => e.initiatorType && e.initiatorType != "fetch")`
	if size, _ := strconv.Atoi(page.eval(files + `.reduce((sum, e) => sum + e.transferSize, 0)`)); size < 10_000 ||
		size > 150_000 {
		t.Errorf("the page is %d bytes", size)
	}
	if foreign := page.eval(files +
		`.map(e => e.name).filter(name => !name.startsWith(location.origin))`); foreign != "" {
		t.Errorf("the console loaded external resources: %s", foreign)
	}
}
