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
	p := openTab(t, n.consoleURL()+"/#keys")
	p.awaitText("#login", "Log in as a user")
	p.do(chromedp.Focus("[name=user]"), chromedp.KeyEvent("one"), chromedp.Focus("[name=password]"),
		chromedp.KeyEvent("p\r"))
	p.awaitText(".keys", "app1:mine")
	if text := p.eval("document.body.innerText"); strings.Contains(text, "theirs") {
		t.Errorf("the console shows another user's key:\n%s", text)
	}
	for _, screen := range []string{"clients", "log", "settings"} {
		p.open(screen)
		p.awaitText("body", "You do not have permission to view the "+screen)
	}
	n.mustDo("ACL", "DELUSER", "one")
	p.awaitText("#login", "Log in as a user")
}
