//go:build browser

package robustness

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

// keepSending sends commands to a node in turn, ignoring errors, until the test ends or stop is called.
func keepSending(t *testing.T, n *node, commands func(i int) []any) (stop func()) {
	done, client := make(chan struct{}), n.client(1)
	var sender sync.WaitGroup
	sender.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-done:
				return
			case <-time.After(2 * time.Millisecond):
				_ = client.Do(t.Context(), commands(i)...).Err()
			}
		}
	})
	stop = sync.OnceFunc(func() {
		close(done)
		sender.Wait()
	})
	t.Cleanup(stop)
	return stop
}

// awaitChart waits until the chart with the given name shows text.
func (page *tab) awaitChart(name, text string) {
	page.t.Helper()
	eventually(page.t, fmt.Sprintf("the chart %s to show %q", name, text), func() bool {
		return strings.Contains(page.eval(`[...document.querySelectorAll(".chart")].map(e => e.innerText)`+
			`.find(text => text.startsWith("`+name+`"))`), text)
	})
}

// chooseOption selects the option with the given text.
func (page *tab) chooseOption(selector, text string) {
	page.t.Helper()
	page.awaitText(selector, text)
	page.eval(`(e => { e.value = [...e.options].find(o => o.text == "` + text + `").value; ` +
		`e.dispatchEvent(new Event("change")) })(document.querySelector("` + selector + `"))`)
}

func TestConsoleShowsErrorsAndEvictions(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "--replication-factor", "1")
	a := c.nodes[0]
	a.mustDo("SET", "present", "1")
	page := openTab(t, a.consoleURL())
	stop := keepSending(t, a, func(i int) []any { return []any{"GET", "absent"} })
	page.awaitChart("Hit ratio", "0%")
	page.awaitChart("Errors", "none")
	stop()

	runLines(t, a.addr(), "CONFIG SET maxmemory 8mb maxmemory-policy allkeys-lru")
	value := strings.Repeat("x", 100_000)
	stop = keepSending(t, a, func(i int) []any { return []any{"SET", i, value} })
	page.awaitChart("Evictions", "because of maxmemory")
	stop()

	keepSending(t, a, func(i int) []any { return []any{"SET", i, "x"} })
	c.nodes[2].kill()
	page.awaitChart("Errors", "unavailable")
	page.chooseOption("#charted-node", c.nodes[1].name)
	page.awaitChart("Errors", "none")
	page.chooseOption("#charted-node", c.nodes[2].name)
	page.awaitText("#last-minutes", "not reporting")
}

func TestConsoleHistorySurvivesRestart(t *testing.T) {
	t.Parallel()
	c := startWithDirs(t, 3, "--replication-factor", "2")
	a, b := c.nodes[0], c.nodes[1]
	a.mustDo("SET", "k", "v")
	page := openTab(t, a.consoleURL())
	history := func(expression string) string {
		return page.awaitPromise(`fetch("/history?step=1").then(r => r.json()).then(h => String(` + expression + `))`)
	}
	var second string // one of which all nodes have a record
	eventually(t, "a complete sample", func() bool {
		second = history(`(i => i < 0 ? "" : h.from + i)(h.values.coverage.findIndex(c => c > 0.999))`)
		return second != ""
	})
	coverage := `h.values.coverage[` + second + ` - h.from] > 0.999`

	b.terminate()
	page.awaitText(".event", b.name+" stopped")
	page.open("overview")
	page.eval(`location.reload()`)
	page.awaitText("#incomplete", "the history of a node is missing")
	c.start(b)
	c.awaitBalanced(c.nodes...)
	c.awaitInSync(c.nodes...)
	a.terminate()
	c.start(a)
	page = openTab(t, a.consoleURL())
	eventually(t, "the earlier samples of all nodes", func() bool { return history(coverage) == "true" })
	page.open("log")
	page.awaitText(".log", b.name+" stopped")
	b.kill()
	c.nodes[2].kill()
	page.awaitText(".log", a.name+" lost quorum")
}
