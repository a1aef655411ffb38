//go:build browser

package robustness

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// TestConsoleLogin checks that an ACL user can log in, sees only permitted keys, and is logged out when the user is
// deleted.
func TestConsoleLogin(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.pass = "s3cret"
	c.start(c.nodes...)
	n := c.nodes[0]
	n.mustDo("MSET", "app1:mine", "1", "app2:theirs", "2")
	n.mustDo("ACL", "SETUSER", "one", "on", ">p", "~app1:*", "+@read", "+info")
	page := openTab(t, n.consoleURL()+"/#keys")
	page.awaitText("#login", "Log in as a user")
	page.do(chromedp.Focus("[name=user]"), chromedp.KeyEvent("one"), chromedp.Focus("[name=password]"),
		chromedp.KeyEvent("p\r"))
	page.awaitText(".keys", "app1:mine")
	if text := page.eval("document.body.innerText"); strings.Contains(text, "theirs") {
		t.Errorf("the console shows another user's key:\n%s", text)
	}
	for _, screen := range []string{"clients", "log", "settings"} {
		page.open(screen)
		page.awaitText("body", "You do not have permission to view the "+screen)
	}
	page.click("#lock", "Read-only")
	page.typeCommand("GET app1:mine")
	page.awaitText("#output", `"1"`)
	n.mustDo("ACL", "DELUSER", "one")
	page.awaitText("#login", "Log in as a user")

	// The next user inherits neither the output nor the write access. The page reloads, which interrupts evaluations.
	page.do(chromedp.Focus("[name=password]"), chromedp.KeyEvent("s3cret\r"), chromedp.WaitVisible("#lock"))
	page.awaitText("#lock", "Read-only")
	if text := page.eval(`document.querySelector("#output").textContent`); text != "" {
		t.Errorf("the output still has %q", text)
	}
}
