//go:build browser

package robustness

import "testing"

// TestConsoleHeatmapWithoutWidth checks that the heat map throws no exception while it has no room for a column.
func TestConsoleHeatmapWithoutWidth(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	page := openTab(t, a.consoleURL()+"#performance")
	a.c.await("the heat map to show a command", func() string {
		a.mustDo("GET", "k")
		return page.awaitPromise(`import("/state.js").then(({ history }) =>
			window.heatmap && history.value.latency.some(h => h.length) ? "" : "no latency yet")`)
	})
	if got := page.awaitPromise(`new Promise(resolve => {
		addEventListener("error", event => resolve(event.message))
		heatmap.style.width = "40px"
		setTimeout(() => resolve(dispatchEvent(new Event("resize")) && ""), 200)
	})`); got != "" {
		t.Error(got)
	}
}
