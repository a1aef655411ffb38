//go:build browser

package robustness

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// expectFitsPhone checks that the element that matches selector fits a screen of 390 pixels.
func (page *tab) expectFitsPhone(selector string) {
	page.t.Helper()
	page.do(chromedp.EmulateViewport(390, 844))
	if page.eval(`[...document.querySelectorAll("`+selector+` *")].some(e => e.getBoundingClientRect().right > 390)`) !=
		"false" {
		page.t.Errorf("%s is wider than 390 pixels", selector)
	}
	page.do(chromedp.EmulateViewport(1440, 900))
}

// TestConsoleLiveScreen checks that the Live screen shows the commands and messages of all nodes, works with the
// keyboard, and says when it misses lines.
func TestConsoleLiveScreen(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	a, b := c.nodes[0], c.nodes[1]
	page := openTab(t, a.consoleURL())
	page.awaitText("nav", "Live")
	page.do(chromedp.KeyEvent("gv"))
	page.awaitText("h2", "Watch the commands or messages")
	page.do(chromedp.Focus("#live .filter"), chromedp.KeyEvent("set CART\r"))
	page.awaitText("h2", "Watching commands.")
	const hostile = `<img src=x onerror=window.attacked=1>`
	b.mustDo("SET", "user:1", "unwanted")
	for _, n := range c.nodes {
		n.mustDo("HSET", "cart:"+n.name, hostile, strings.Repeat("x", 100))
	}
	for _, n := range c.nodes {
		page.awaitText("#live-lines", "HSET cart:"+n.name+` "`+hostile+`"`)
		page.awaitText("#live-lines td:nth-child(2)", n.name)
	}
	page.awaitText(".screen-header", "3 commands with “set CART”")
	if got := page.eval(`window.attacked + document.querySelector("#live-gaps").innerText`); got != "undefined" {
		t.Errorf("a value has run a script, or lines are reported missing: %s", got)
	}
	page.expectFitsPhone("#live")
	page.do(chromedp.KeyEvent("\t\r"))
	page.awaitText("h2", "Stopped.")

	page.click("#live .tabs button", "Messages")
	page.click("#live .tabs button", "10 s")
	page.eval(`document.querySelector("#live .filter").select()`)
	page.do(chromedp.KeyEvent("news\r"))
	page.awaitText("h2", "Watching messages.")
	b.mustDo("PUBLISH", "sport", "unwanted")
	b.mustDo("PUBLISH", "news", "hello world")
	page.awaitText("#live-lines", `news "hello world"`)
	page.awaitText("h2", "Stopped: the time limit was reached.")
	page.awaitText(".screen-header", "1 message with")

	page.click("#live .tabs button", "Commands")
	page.click("#live .tabs button", "5 min")
	page.eval(`document.querySelector("#live .filter").select()`)
	page.do(chromedp.KeyEvent("exists\r"))
	defer startReadLoad(b, func(int) string { return "key" })()
	page.awaitText("#live-gaps", "that arrived too quickly")
	page.awaitText(".screen-header", "showing the newest 500")
	if got := page.eval(`document.querySelectorAll("#live-lines tbody tr").length`); got != "500" {
		t.Errorf("the page has %s lines, want 500", got)
	}
	a.kill()
	page.awaitText("h2", "Stopped: the connection to the node was lost.")
}
