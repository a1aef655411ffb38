package robustness

import (
	"encoding/json"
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
	"github.com/troupedb/troupe/gateway/stats"
)

// page returns the address of a node's page.
func (n *node) consoleURL() string {
	n.c.t.Helper()
	var all []stats.Node
	if err := json.Unmarshal([]byte(n.mustDo("TROUPE", "STATS", "1", fmt.Sprint(time.Now().Unix()))), &all); err != nil {
		n.c.t.Fatal(err)
	}
	return fmt.Sprintf("http://%s:%d", n.host, all[0].ConsolePort)
}

// TestConsoleSaysWhatIsWrong: the page's first line is the answer, from any node, and a person needs to do nothing for it.
func TestConsoleReportsFailures(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "--replication-factor", "2")
	a, b, victim := c.nodes[0], c.nodes[1], c.nodes[2]
	a.mustDo("SET", "k", "v")
	p := openTab(t, a.consoleURL())
	p.awaitText("h1", "All is well. Nothing needs you.")
	p.awaitText(".more", "on 3 of 3 nodes. Any one node may stop without loss.")

	sentinel := b.client(1).PSubscribe(t.Context(), "+*")
	defer sentinel.Close()
	if _, err := sentinel.Receive(t.Context()); err != nil {
		t.Fatal(err)
	}

	// The page keeps what it has said, as a test on a busy machine may look too late.
	p.eval(`import("/state.js").then(s => s.finding.subscribe(f => document.head.append(Object.assign(document.createElement("said"), {innerText: f.say}))))`)
	p.awaitText("said", "All is well")
	victim.kill()
	t.Logf("%v after a node was killed the page said so", p.awaitText("said", "do not answer").Round(time.Millisecond))
	if title := p.eval(`document.title.endsWith(document.querySelector("h1").innerText)`); title != "true" {
		t.Error("the title says something else")
	}
	p.awaitText("h1", victim.name+" is gone. All data is served.")
	master := fmt.Sprintf("%s %s %d", victim.name, victim.host, victim.port)
	for _, want := range []string{"+sdown: master " + master, "+odown: master " + master, "+failover-end: master " + master, "+switch-master: " + master + " 127.0.0.1 "} {
		for got, err := any(nil), error(nil); !strings.Contains(fmt.Sprint(got), want); {
			if got, err = sentinel.ReceiveTimeout(t.Context(), waitTimeout); err != nil {
				t.Fatalf("Sentinel's %s: %v", want, err)
			}
		}
	}
	if out := outputOf(t, "cluster", "status", "--port", fmt.Sprint(a.port)); !strings.HasPrefix(out, victim.name+" is gone. All data is served.") {
		t.Errorf("the terminal says something else: %s", out)
	}

	// The page goes on with another node when its own has gone, without being loaded again.
	victim.start()
	victim.awaitStart()
	c.awaitBalanced(c.nodes...)
	p.awaitText("h1", "All is well")
	p.eval(`(window.mark = "still the same page")`)
	p.awaitText("#via", "Live from "+a.name)
	a.kill()
	start := time.Now()
	for strings.Contains(p.eval(`document.querySelector("#via").innerText`), "Live from "+a.name) {
		if time.Since(start) > waitTimeout {
			t.Fatal("the page ends with its node")
		}
		time.Sleep(20 * time.Millisecond)
	}
	p.awaitText("#via", "Live from ")
	t.Logf("%v after its own node was killed the page went on with another", time.Since(start).Round(time.Millisecond))
	if mark := p.eval("window.mark"); mark != "still the same page" {
		t.Error("the page was loaded again")
	}

	// A node that only stands still keeps its figures, and they say their age.
	p.eval(`(location.hash = "cluster")`)
	paused := b
	if strings.Contains(p.eval(`document.querySelector("#via").innerText`), "Live from "+b.name) {
		paused = victim
	}
	// The console's node collects stats only while someone watches, so wait until it has some of the paused node.
	p.eval(`import("/state.js").then(s => s.view.subscribe(v => v.nodes.filter(n => n.age >= 0).forEach(n =>
		document.head.append(Object.assign(document.createElement("seen"), {innerText: n.name})))))`)
	p.awaitText("seen", paused.name)
	paused.signal(syscall.SIGSTOP)
	defer paused.signal(syscall.SIGCONT)
	p.awaitText(".nd h3", "figures from then")
}

// TestConsoleCannotHurt: it is read only until it is unlocked, each button says its command, and that does the same elsewhere.
func TestConsoleIsReadOnlyUntilUnlocked(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	p := openTab(t, a.consoleURL())
	p.awaitText("#lock", "Read only")
	p.typeCommand("SET k 1")
	p.awaitText("#log", "Not done: this page is read only.")
	p.eval(`(location.hash = "cluster")`)
	p.click(".btn", "Drain")
	p.awaitText("#log", "Not done")
	if got := a.mustDo("DBSIZE"); got != "0" {
		t.Errorf("%s keys", got)
	}

	command := p.eval(`[...document.querySelectorAll("[data-c]")].map(e => e.dataset.c).find(c => c.includes("DRAIN ` + b.name + `"))`)
	p.do(chromedp.KeyEvent("\x1b"), chromedp.KeyEvent("u"))
	p.awaitText("#lock", "May change")
	p.typeCommand("SET k 1")
	p.awaitText("#log", "OK")
	p.typeCommand("FLUSHALL")
	p.awaitText("#log", "this deletes 1 key on 16 shards. To do it, type: FLUSHALL "+c.name)
	if got := a.mustDo("GET", "k"); got != "1" {
		t.Errorf("k is %q", got)
	}
	if got := a.mustDo(strings.Fields(command)...); got != "OK" { // as a terminal would send it
		t.Errorf("%s: %s", command, got)
	}
	p.awaitText(".nd h3", "its shards over")
	p.eval(`(location.hash = "log")`)
	p.awaitText("main", "command=SET k … from=127.0.0.1:")
}

// TestConsoleFindsKeysAndSlowCommands: an exact name opens at once, and what is slow is there in two clicks.
func TestConsoleFindsKeysAndSlowCommands(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a := c.nodes[0]
	a.mustDo("CONFIG", "SET", "slowlog-log-slower-than", "0")
	a.mustDo("HSET", "user:1842", "name", "Ada", "born", "1815")
	a.mustDo("HGETALL", "user:1842")
	p := openTab(t, a.consoleURL())
	p.awaitText("h1", "All is well")
	p.do(chromedp.KeyEvent("/"))
	if at := p.eval("document.activeElement.id"); at != "find" {
		t.Fatalf("/ leads to %q", at)
	}
	p.eval(`(document.activeElement.value = "")`) // a real key would not have typed itself
	p.do(chromedp.KeyEvent("user:1842\r"))
	p.awaitText(".open", "hash, 2 fields")
	p.awaitText(".open dl", "Ada")
	p.do(chromedp.KeyEvent("g"), chromedp.KeyEvent("s"))
	p.awaitText("table", "HGETALL user:*")
	for _, screen := range []struct{ key, shows string }{{"c", "leads the catalog"}, {"i", "console"}, {"w", "Nothing is running."}, {"l", "What all nodes have said."}, {"e", "maxmemory"}, {"n", "Commands"}} {
		p.do(chromedp.KeyEvent("g"), chromedp.KeyEvent(screen.key))
		p.awaitText("main", screen.shows)
	}
}

// TestConsolePicture writes the picture that README shows, if it is asked to:
//
//	TROUPE_PICTURE=console.png go test ./bench/robustness -run TestConsolePicture
func TestConsoleScreenshot(t *testing.T) {
	file := os.Getenv("TROUPE_PICTURE")
	if file == "" {
		t.Skip("TROUPE_PICTURE names no file")
	}
	c := newCluster(t, 3)
	c.name = "shop"
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	p := openTab(t, c.nodes[0].consoleURL())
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
				_, _ = pipe.Exec(t.Context()) // keys that are not there are errors
			}
		})
	}
	load.Wait()
	shot, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
	if err == nil {
		err = os.WriteFile(file, shot, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// manyNodes shows the page a cluster of 64 nodes with 1,024 shards, on the screen Cluster, and returns how many names it
// shows, and how many milliseconds an update takes.
const manyNodesScript = `(async () => {
	const { view } = await import('/state.js'), one = view.value.nodes[0]
	const nodes = Array.from({ length: 64 }, (_, i) => ({ ...one, number: i + 1, name: 'node-' + String(i + 1).padStart(2, '0'), copied_by: [(i + 1) % 64 + 1] }))
	const shards = () => Array.from({ length: 1024 }, (_, i) => ({ owner: i % 64 + 1, up: true, keys: 100, bytes: 1e6 * Math.random(), work: 100 * Math.random() }))
	const drawn = () => new Promise(done => requestAnimationFrame(() => setTimeout(done)))
	view.value = { ...view.value, nodes, shards: shards() }
	await drawn()
	const times = []
	let names = 0 // counted at once, as the node's own view comes back each second
	for (let i = 0; i < 20; i++) {
		const next = { ...view.value, nodes, shards: shards() }, began = performance.now()
		view.value = next
		await Promise.resolve()
		document.body.offsetHeight
		times.push(performance.now() - began)
		names = Math.max(names, document.querySelectorAll('.mini b').length)
		await drawn()
	}
	return names + ' ' + times.sort((a, b) => a - b)[10].toFixed(1)
})()`

// TestConsoleManyNodes: names never vanish, however many nodes there are.
func TestConsoleManyNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	p := openTab(t, c.nodes[0].consoleURL()+"#cluster")
	p.awaitText(".nd h3", c.nodes[1].name)
	names, millis, _ := strings.Cut(p.awaitPromise(manyNodesScript), " ")
	if t.Logf("an update of 64 nodes with 1,024 shards takes %s ms", millis); names != "64" {
		t.Errorf("%s names of 64", names)
	}

	// All of the page has come from its node, in less than 100 KB.
	t.Logf("first paint after %s ms", p.eval(`Math.round(performance.getEntriesByName("first-contentful-paint")[0]?.startTime)`))
	const files = `performance.getEntries().filter(e => e.initiatorType && e.initiatorType != "fetch")`
	if size, _ := strconv.Atoi(p.eval(files + `.reduce((sum, e) => sum + e.transferSize, 0)`)); size < 10_000 || size > 100_000 {
		t.Errorf("the page is %d bytes", size)
	}
	if foreign := p.eval(files + `.map(e => e.name).filter(name => !name.startsWith(location.origin))`); foreign != "" {
		t.Errorf("it has asked for %s", foreign)
	}
}
