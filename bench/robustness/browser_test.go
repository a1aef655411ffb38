//go:build browser

package robustness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// A tab is a page open in a real browser.
type tab struct {
	t   *testing.T
	ctx context.Context
}

// openTab opens address in Debian's Chromium. If Chromium is missing, the test is skipped, or fails if
// TROUPE_REQUIRE_CLIENTS=1.
func openTab(t *testing.T, address string) *tab {
	t.Helper()
	bin, err := exec.LookPath("chromium")
	if err != nil {
		if os.Getenv(requireClientsEnv) == "1" {
			t.Fatalf("%s=1, but %v", requireClientsEnv, err)
		}
		t.Skip(err)
	}
	alloc, cancelAlloc := chromedp.NewExecAllocator(context.Background(), chromedp.ExecPath(bin), chromedp.Headless,
		chromedp.NoSandbox, chromedp.NoFirstRun,
		chromedp.StartTimeout(waitTimeout), chromedp.Flag("hide-scrollbars", true),
		// The page must not need any host other than the nodes.
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))
	t.Cleanup(cancelAlloc)
	ctx, cancel := chromedp.NewContext(alloc)
	t.Cleanup(cancel)
	page := &tab{t, ctx}
	page.do(chromedp.EmulateViewport(1440, 900), chromedp.Navigate(address))
	return page
}

func (page *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	page.t.Helper()
	if err := chromedp.Do(page.ctx, steps...); err != nil {
		page.t.Fatal(err)
	}
}

// eval evaluates a JavaScript expression in the page and returns it as a string.
func (page *tab) eval(expression string) string {
	page.t.Helper()
	text, err := chromedp.Run(page.ctx, chromedp.Evaluate[string](`String(`+expression+`)`))
	if err != nil {
		page.t.Fatal(err)
	}
	return text
}

// awaitText waits until an element that matches selector contains text, and returns how long that took.
func (page *tab) awaitText(selector, text string) time.Duration {
	page.t.Helper()
	start, got := time.Now(), ""
	for time.Since(start) < waitTimeout {
		got = page.eval(fmt.Sprintf(`[...document.querySelectorAll(%q)].map(e => e.innerText).join("\n")`, selector))
		if strings.Contains(got, text) {
			return time.Since(start)
		}
		time.Sleep(20 * time.Millisecond)
	}
	page.t.Fatalf("%s never showed %q; last text was %q; page at %s",
		selector, text, got, page.eval(`location.hash + ": " + document.body.innerText`))
	return 0
}

// click clicks the first element that matches selector and contains text.
func (page *tab) click(selector, text string) {
	page.t.Helper()
	page.awaitText(selector, text)
	page.eval(fmt.Sprintf(`[...document.querySelectorAll(%q)].find(e => e.innerText.includes(%q)).click()`,
		selector, text))
}

// typeCommand enters a command in the console's command line.
func (page *tab) typeCommand(command string) {
	page.t.Helper()
	page.do(chromedp.Focus("#command"), chromedp.KeyEvent(command+"\r"))
}

// open navigates to one of the console's screens. It first takes back any unsaved edit.
func (page *tab) open(screen string) {
	page.t.Helper()
	page.eval(`document.querySelectorAll("[data-edit] :is(input, textarea)").forEach(e => e.value = e.defaultValue)`)
	page.eval(`(location.hash = "` + screen + `")`)
}

// awaitPromise returns the string that a JavaScript promise resolves to.
func (page *tab) awaitPromise(promise string) string {
	page.t.Helper()
	text, err := chromedp.Run(page.ctx, chromedp.Evaluate[string](promise, chromedp.EvalAwaitPromise))
	if err != nil {
		page.t.Fatal(err)
	}
	return text
}

// drag selects a time range by dragging the mouse across the heat map.
//
//nolint:lll // The lines of a raw string literal cannot be wrapped.
func (page *tab) drag(from, to time.Time) {
	page.t.Helper()
	page.awaitPromise(fmt.Sprintf(`import("/state.js").then(async ({ history }) => {
		while (!window.heatmap || history.value.from + history.value.latency.length <= %[2]d) await new Promise(f => setTimeout(f, 50))
		await new Promise(f => setTimeout(f))
		const p = history.value, r = heatmap.getBoundingClientRect(), axis = 56
		const mouse = (type, at) => heatmap.dispatchEvent(new PointerEvent(type, { pointerId: 1, buttons: 1, clientX: r.left + axis + (at - p.from) / p.latency.length * (r.width - axis) }))
		mouse("pointerdown", %[1]d); mouse("pointermove", %[2]d); mouse("pointerup", %[2]d)
		return ""
	})`, from.Unix(), to.Unix()))
}
