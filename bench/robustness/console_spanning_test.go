//go:build browser

package robustness

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/troupedb/troupe/bench/slowtest"
)

// sendSpanningCalls sends enough calls of several kinds for each kind to be sampled. They create no keys.
func sendSpanningCalls(n *node) {
	t := n.c.t
	t.Helper()
	pipe := n.client(1).Pipeline()
	for i := range 1000 {
		for line := range strings.SplitSeq(strings.ReplaceAll(
			"MGET user:#:name user:#:mail|MGET user:#:name user:#:cart|EVAL return(1) 2 bull:q#:wait bull:q#:active|"+
				"MULTI|DEL order:#:lines|DEL order:#:sum|EXEC|DEL <b>cart</b>:# stock:#|EXISTS page:# page:#0",
			"#", fmt.Sprint(i)), "|") {
			var args []any
			for _, arg := range strings.Fields(line) {
				args = append(args, arg)
			}
			pipe.Do(t.Context(), args...)
		}
	}
	if _, err := pipe.Exec(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestConsoleSuggestsKeyPatterns checks that the Performance screen lists the commands, scripts and transactions that
// span nodes, that adding a suggested pattern removes its row, and that a user sees only their own prefixes.
func TestConsoleSuggestsKeyPatterns(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.pass = "s3cret"
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	a, b := c.nodes[0], c.nodes[1]
	page := openTab(t, a.consoleURL()+"/#performance")
	logIn := func(user, password string) {
		page.awaitText("#login", "Log in as a user")
		page.do(chromedp.Focus("[name=user]"), chromedp.KeyEvent(user), chromedp.Focus("[name=password]"),
			chromedp.KeyEvent(password+"\r"))
	}
	text := func() string { return page.eval(`document.querySelector("#spanning").innerText`) }
	a.mustDo("ACL", "SETUSER", "admin", "on", ">p", "~*", "+@all")
	logIn("admin", "p")
	page.awaitText("#spanning", "No call in the last minute")
	sendSpanningCalls(b)
	for _, want := range []string{
		"user:*:*\tMGET", "bull:*:*\tEVAL", "order:*:*\tMULTI … EXEC", "<b>cart</b>:*, stock:*\tDEL",
		"page:*\tEXISTS", "the keys share no prefix", "it would put all keys of this kind on one shard",
	} {
		page.awaitText("#spanning", want)
	}
	page.expectFitsPhone("#spanning")

	page.click("#lock", "Read-only")
	page.do(chromedp.Focus(`#spanning [data-command*="user:"]`), chromedp.KeyEvent("\r"))
	if got := page.eval("document.activeElement.value"); got != "TROUPE KEY-PATTERN ADD user:*:" {
		t.Fatalf("the button prepared %q", got)
	}
	page.do(chromedp.KeyEvent("\r"))
	page.awaitText("#output", "OK")
	sendSpanningCalls(a)
	c.await("the row to disappear", func() string {
		if got := text(); strings.Contains(got, "MGET") || !strings.Contains(got, "EVAL") {
			return got
		}
		return ""
	})

	a.mustDo("ACL", "SETUSER", "one", "on", ">p", "~bull:*", "~stock:*", "+info")
	a.mustDo("ACL", "DELUSER", "admin")
	sendSpanningCalls(b)
	logIn("one", "p")
	page.awaitText("#spanning", "Only prefixes that you may read")
	if got := text(); strings.Count(got, "%") != 1 || !strings.Contains(got, "bull:*:*\tEVAL") {
		t.Errorf("a restricted user must see only the row for bull:*, but sees:\n%s", got)
	}
}

// TestConsoleExplainsDensePlacement checks that the console names a pattern for calls that run inline on the hub.
func TestConsoleExplainsDensePlacement(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 3, "--shards", "16")
	hub := c.gather()
	for _, n := range slices.Repeat(c.nodes, 2) {
		sendSpanningCalls(n)
	}
	page := openTab(t, hub.consoleURL())
	page.awaitText(".sidebar", "Placement became dense")
	page.open("cluster")
	for _, want := range []string{"The hub, " + hub.name, "there is none on", "--rename-keys"} {
		page.awaitText("#placement", want)
	}
	page.awaitText("#placement a[href$=existing-keys]", "the guide")
	page.expectFitsPhone("#placement")
	page.open("performance")
	page.awaitText("#spanning", "will cost more if the cluster spreads")
	page.awaitText("#spanning", "bull:*:*\tEVAL")
}
