//go:build browser

package robustness

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/troupedb/troupe/gateway/resp/client"
)

var consoleKeys = flag.Int("console.keys", 0, "number of keys that TestConsoleBrowsingSpeed browses (0 skips the test)")

// choose selects an option of a select element.
func (page *tab) choose(selector, value string) {
	page.t.Helper()
	page.fill(selector, value)
	page.eval(`document.activeElement.dispatchEvent(new Event("change"))`)
}

// awaitRows waits until the key browser shows exactly these keys and folders, in this order.
func (page *tab) awaitRows(names ...string) {
	page.t.Helper()
	want := strings.Join(names, " ")
	eventually(page.t, "the rows "+want, func() bool {
		return page.eval(`[...document.querySelectorAll(".keys td:first-child > :first-child")]`+
			`.map(e => e.innerText).join(" ")`) == want
	})
}

func TestConsoleBrowsesKeys(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 2).nodes[0]
	a.mustRun("CONFIG SET maxmemory-policy allkeys-lfu lfu-log-factor 0 lfu-decay-time 0")
	a.mustRun("SET user:10:name a EX 9000", "SET user:9:name b EX 600", "HSET user:9:cart f v", "RPUSH queue x",
		"SET big "+strings.Repeat("x", 5000), "SET elsewhere 1", "MOVE elsewhere 5")
	frequency := a.mustDo("OBJECT", "FREQ", "big")
	page := openTab(t, a.consoleURL()+"#keys")
	page.awaitText("#scan-status", "5 keys. The scan is complete.")
	if got := a.mustDo("OBJECT", "FREQ", "big"); got != frequency {
		t.Errorf("browsing changed the access frequency of a key from %s to %s", frequency, got)
	}
	page.awaitRows("big", "queue", "user:")
	page.awaitText(".keys", "3 keys\tmixed")
	page.do(chromedp.Focus(".keys td button"), chromedp.KeyEvent("\r"))
	page.awaitRows("big", "queue", "user:", "9:", "10:name")
	page.click(".keys td button", "9:")
	page.awaitRows("big", "queue", "user:", "9:", "cart", "name", "10:name")

	page.click(".tabs button", "List")
	page.click(".keys th button", "Key")
	page.awaitRows("user:10:name", "user:9:name", "user:9:cart", "queue", "big")
	page.click(".keys th button", "TTL")
	page.awaitRows("user:9:name", "user:10:name", "big", "queue", "user:9:cart")
	page.awaitText(".keys tbody tr:first-child", "10 min")
	page.click(".keys th button", "Size")
	page.awaitText(".keys tbody tr:first-child", "big\n\tstring\t5.")
	page.click(".keys th button", "Key")

	page.submit("#key-search", "user:9")
	page.awaitRows("user:9:cart", "user:9:name")
	page.choose("#key-type", "string")
	page.awaitRows("user:9:name")
	page.submit("#key-search", "*:name")
	page.awaitRows("user:9:name", "user:10:name")

	// The results are still there after a visit to a key, without the key if it was deleted.
	page.click("#lock", "Read-only")
	page.click(".keys a", "user:9:name")
	page.click(".button", "Delete key")
	page.confirm("Delete the key user:9:name?", "Delete key")
	page.awaitText(".key-value", "This key no longer exists.")
	page.eval("history.back()")
	page.awaitRows("user:10:name")

	page.click(".key-filters a", "All keys")
	page.awaitText("#database", "Database 5 (1 key)")
	page.choose("#database", "5")
	page.awaitRows("elsewhere")
	page.awaitText("#prompt", "db5>")
}

// holdScans makes the page's scan requests wait, and counts them in window.held, until window.release is called.
const holdScans = `(original => {
	const released = new Promise(resolve => { window.release = resolve })
	window.held = 0
	window.fetch = async (url, options) => {
		if (url.endsWith("/keys/scan")) { window.held++; window.lastScan = options.signal; await released }
		return original(url, options)
	}
})(fetch)`

// TestConsoleScansInSteps checks that a scan pauses by itself, can be stopped, and holds a limited number of keys, and
// that opening a key does not start one.
func TestConsoleScansInSteps(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	writeKeys(a, "user:", 12_000, 1)
	writeKeys(a, "session:", 2000, 1)
	page := openTab(t, a.consoleURL())
	page.eval(holdScans)
	page.showKey("user:1", "Edit")
	if held := page.eval("held"); held != "0" {
		t.Errorf("opening a key sent %s scan requests", held)
	}
	page.click(".key-value button", "Keys with this prefix")
	page.click("#scan-status button", "Stop")
	page.awaitText("#scan-status", "Partial result: 0 keys found")
	if aborted := page.eval("lastScan.aborted"); aborted != "true" {
		t.Error("Stop did not cancel the request")
	}
	page.eval("release()")
	page.click("#scan-status button", "Scan more")
	page.awaitText(".keys", "user:")
	page.awaitText("#scan-status", "of 14,000. Counts, sizes and sorting cover only these keys.")
	page.click("#scan-status button", "Scan all")
	page.awaitText("#scan-status", "The browser holds no more")
	page.submit("#key-search", "session:")
	page.awaitText(".keys", "session:")
	page.click("#scan-status button", "Scan all")
	page.awaitText("#scan-status", "2,000 keys. The scan is complete.")
}

// TestConsoleOpensAnyName follows the link to each key, and checks that no name or value becomes markup.
func TestConsoleOpensAnyName(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	const markup = `<img src=x onerror="window.hacked=1">`
	names := []struct{ name, shown string }{
		{"\xff\x00id", `"\xff\x00id"`}, {"\xfe\x00id", `"\xfe\x00id"`}, {"", `""`}, {`"quoted"`, `"\"quoted\""`},
		{"quoted", "quoted"}, {markup, markup}, {"javascript:alert(1)", "javascript:alert(1)"},
		{"a/b#c%zz", "a/b#c%zz"},
		{"glob*[", "glob*["}, {"__proto__", "__proto__"}, {"größe", "größe"}, {`back\x41`, `back\x41`},
		{"\u202etxt\n", `"\xe2\x80\xaetxt\n"`}, {" padded", `" padded"`}, {strings.Repeat(":", 60_000), "::::"},
	}
	for i, key := range names {
		a.mustDo("HSET", key.name, markup+"\xff", fmt.Sprint("<b>value ", i, "</b>"))
	}
	a.mustDo("SET", strings.Repeat("long", 50_000), "1")
	page := openTab(t, a.consoleURL()+"#keys")
	page.awaitText(".keys", "(name too long to open)")
	page.click(".tabs button", "List")
	for i, key := range names {
		page.awaitText("#scan-status", "The scan is complete.")
		page.eval(fmt.Sprintf(
			`[...document.querySelectorAll(".keys a")].find(a => a.textContent.startsWith(%q)).click()`, key.shown))
		page.click(".elements td button", "<img")
		page.awaitText(".element pre", fmt.Sprint("<b>value ", i, "</b>"))
		if got := page.eval(`window.hacked || document.querySelector("main img")`); got != "null" {
			t.Fatalf("%q became markup: %s", key.name, got)
		}
		page.open("keys")
	}

	page.click("#lock", "Read-only")
	page.submit("#key-search", `"\xff*"`)
	page.awaitRows(`"\xff\x00id"`)
	page.click("#bulk-delete button", "Delete matching keys")
	page.confirm("Delete 1 key in database 0?", "Delete keys")
	page.awaitText("#scan-status", "No matching keys.")
	a.awaitReply(":1", "EXISTS", "\xff\x00id", "\xfe\x00id")
}

// TestConsoleScanReportsOutage checks that a scan that cannot reach some shards does not appear to be complete.
func TestConsoleScanReportsOutage(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "--replication-factor", "1")
	writeKeys(c.nodes[0], "user:", 100, 1)
	page := openTab(t, c.nodes[0].consoleURL())
	page.awaitText("main", "Commands")
	c.nodes[2].kill()
	page.awaitText("h1", "unavailable")
	page.open("keys")
	page.awaitText("#key-browser .failure", "CLUSTERDOWN")
	page.awaitText("#scan-status", "Partial result")
}

// timeUntilShown is a script that opens a screen, and measures the time until an element has been drawn.
const timeUntilShown = `new Promise(resolve => {
	const start = performance.now()
	location.hash = %q
	const check = () => document.querySelector(%q) ?
		setTimeout(() => resolve(Math.round(performance.now() - start) + " ms")) :
		performance.now() - start > 30e3 ? resolve("more than 30 s") : requestAnimationFrame(check)
	requestAnimationFrame(check)
})`

// keepBrowsing is a script that continues or restarts the scan whenever it pauses, until the interval is cleared.
const keepBrowsing = `window.browsing = setInterval(() => [...document.querySelectorAll("#scan-status button")]
	.find(button => /Scan all|Scan again/.test(button.innerText))?.click(), 100)`

// TestConsoleBrowsingSpeed measures, on three nodes, how soon the console shows the first keys and the first fields of
// a large hash, and how much browsing slows another client. The hash has as many fields as there are keys, up to a
// million. The test reports its measurements and does not judge them.
func TestConsoleBrowsingSpeed(t *testing.T) {
	if *consoleKeys == 0 {
		t.Skip("set -console.keys to run this benchmark")
	}
	const rounds, phase, batch = 5, 10 * time.Second, 1000
	a := startCluster(t, 3).nodes[0]
	writeKeys(a, "user:", *consoleKeys, 32)
	fields := min(*consoleKeys, 1_000_000)
	for from := 0; from < fields; from += batch {
		args := []string{"HSET", "large"}
		for i := from; i < min(from+batch, fields); i++ {
			args = append(args, fmt.Sprint("field:", i), "value")
		}
		a.mustDo(args...)
	}

	// measure returns the p99 of a client that sends one GET at a time to the node that serves the console.
	conn := dial(t, a.addr())
	measure := func() time.Duration {
		var latencies []time.Duration
		for end := time.Now().Add(phase); time.Now().Before(end); {
			key, start := fmt.Sprint("user:", len(latencies)%*consoleKeys), time.Now()
			v, err := conn.Do(waitTimeout, "GET", key)
			if err != nil || v.Kind == client.Error {
				t.Fatal(v.Format(), err)
			}
			latencies = append(latencies, time.Since(start))
		}
		slices.Sort(latencies)
		return latencies[len(latencies)*99/100]
	}
	// The baseline comes first, because the Keys screen starts a survey of memory that outlasts the page.
	measure() // the nodes are still settling after the load
	baseline := measure()
	t.Logf("p99 with no console: %v", baseline)
	page := openTab(t, a.consoleURL())
	page.eval(keepBrowsing)
	for _, p := range []struct{ activity, screen, shows string }{
		{"showing another screen", "tasks", "No tasks are running."},
		{"searching for a rare pattern", "keys/*:77777", "Tree"}, {"browsing all keys", "keys", "Memory by prefix"},
	} {
		page.open(p.screen)
		page.awaitText("main", p.shows)
		p99 := measure()
		t.Logf("p99 while %s: %v (%.2f ×)", p.activity, p99, float64(p99)/float64(baseline))
	}
	page.eval("clearInterval(browsing)")

	var firstKeys, firstFields []string
	for range rounds {
		page.open("tasks")
		page.awaitText("main", "No tasks are running.")
		firstKeys = append(firstKeys, page.awaitPromise(fmt.Sprintf(timeUntilShown, "keys", ".keys td")))
		firstFields = append(firstFields, page.awaitPromise(fmt.Sprintf(timeUntilShown, "keys/large", ".elements td")))
	}
	t.Logf("first page of %d keys: %s", *consoleKeys, strings.Join(firstKeys, ", "))
	t.Logf("first of %d fields: %s", fields, strings.Join(firstFields, ", "))
}
