//go:build browser

package robustness

import (
	"fmt"
	"testing"
)

// TestConsoleOfIdleClusterWithLongNames checks that labels fit, and that no latency is shown without commands.
func TestConsoleOfIdleClusterWithLongNames(t *testing.T) {
	c := newCluster(t, 3)
	for _, n := range c.nodes {
		n.name = "production-cache-" + n.name + ".example.com-6379"
	}
	c.start(c.nodes...)
	page := openTab(t, fmt.Sprint("http://127.0.0.1:", c.nodes[0].consolePort))
	page.awaitText(".chart", "no clients served")
	const fitting = `[...document.querySelectorAll(".shard-map text")]
		.filter(e => e.getComputedTextLength() <= e.parentNode.width.baseVal.value).map(e => e.textContent).sort()`
	if got := page.eval(fitting); got != "…cache-n1,…cache-n2,…cache-n3" {
		t.Errorf("the labels that fit are %q", got)
	}
}
