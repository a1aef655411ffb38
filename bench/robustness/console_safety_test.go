//go:build browser

package robustness

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

func TestConsoleConfirmsIrreversibleCommands(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "--replication-factor", "1")
	a, victim := c.nodes[0], c.nodes[2]
	a.mustDo("ACL", "SETUSER", "alice")
	page := openTab(t, a.consoleURL())
	page.click("#lock", "Read-only")

	// Neither Enter nor Esc confirms.
	for _, key := range []string{"\r", "\x1b"} {
		page.typeCommand("ACL DELUSER alice")
		page.awaitText("#confirm[open]", "Delete the user alice?")
		page.do(chromedp.KeyEvent(key))
		eventually(t, "the dialog to close", func() bool {
			return page.eval(`document.querySelector("dialog")`) == "null"
		})
		expectReply(t, a.addr(), "alice", "ACL", "USERS")
	}
	page.typeCommand("ACL DELUSER alice")
	page.awaitText("#confirm[open]", "Disabling a user can be undone")
	page.do(chromedp.KeyEvent("\t"), chromedp.KeyEvent("\r"))
	page.awaitText("#output", "(integer) 1")

	a.mustDo("SET", c.keyOf(victim, "k"), "v")
	page.typeCommand("REPLICAOF 127.0.0.1 1")
	page.awaitText("#confirm[open]", "Replace 1 key in all databases?")
	page.click("#confirm .button", "Cancel")

	victim.kill()
	page.click("#banner .button", "emove")
	page.awaitText("#confirm[open]", "Permanently remove "+victim.name+", and lose the keys of its")
	page.click("#confirm .button", "Cancel")
	if first := page.eval(`document.querySelector("#banner .button").innerText`); first != "Inspect "+victim.name {
		t.Errorf("the banner's first button is %q", first)
	}
	page.awaitText(`#banner a[href$="monitoring.md#shards_unavailable"]`, "Runbook")
	if memberOf(a.mustStatus(), victim.name) == nil {
		t.Error("the node was removed")
	}
}

// TestConsoleLayout opens every screen at two widths, while the cluster is healthy and during an outage. It fails if an
// element overflows the window or a script throws. It saves screenshots in the directory TROUPE_PICTURES, if set.
func TestConsoleLayout(t *testing.T) {
	t.Parallel()
	c := startWithDirs(t, 3, "--replication-factor", "1", "--shards", "18", "--backup-url", t.TempDir())
	a := c.nodes[0]
	runLines(t, a.addr(), "CONFIG SET slowlog-log-slower-than 0|ACL SETUSER a-user-with-a-long-name on ~app:* +@read")
	keepSending(t, a, func(i int) []any {
		key := "application:session:" + strconv.Itoa(i%500)
		return [][]any{{"SET", key, "x"}, {"GET", key}, {"MSET", key, "x", "other:" + key, "y"}}[i%3]
	})
	page := openTab(t, a.consoleURL())
	page.eval(`addEventListener("error", e => window.failure = e.message)`)
	page.awaitText("nav", "Overview")
	screens := strings.Fields(page.eval(`[...document.querySelectorAll("nav a")].map(a => a.hash.slice(1)).join(" ")`))
	visitAll := func(state string) {
		for _, width := range []int64{1440, 390} {
			page.do(chromedp.EmulateViewport(width, 900))
			for _, screen := range append(screens, "node/"+c.nodes[2].name) {
				page.open(screen)
				time.Sleep(300 * time.Millisecond) // A screen that loads later is only checked less thoroughly.
				page.checkLayout(fmt.Sprint(state, "-", width, "-", strings.ReplaceAll(screen, "/", "-")))
			}
		}
	}
	visitAll("healthy")
	c.nodes[2].kill()
	page.open("overview")
	page.awaitText("#banner .button", "emove")
	visitAll("outage")
}

// checkLayout fails the test if a script has failed or an element ends beyond the window, unless it is clipped or can
// be scrolled within the page.
func (page *tab) checkLayout(name string) {
	page.t.Helper()
	if problem := page.eval(`window.failure || [...document.querySelectorAll("header > *, #banner *, main *")]
		.filter(e => e.getBoundingClientRect().right > innerWidth + 1)
		.filter(e => {
			while ((e = e.parentElement).tagName != "MAIN" && e != document.body) {
				if (getComputedStyle(e).overflowX != "visible") return false
			}
			return true
		}).slice(0, 1).map(e => e.outerHTML.slice(0, 200))`); problem != "" {
		page.t.Errorf("%s: %s", name, problem)
	}
	if dir := os.Getenv("TROUPE_PICTURES"); dir != "" {
		shot, err := chromedp.Run(page.ctx, chromedp.CaptureScreenshot())
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name+".png"), shot, 0o644)
		}
		if err != nil {
			page.t.Fatal(err)
		}
	}
}
