//go:build browser

package robustness

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// awaitValue waits until a JavaScript expression has the given value.
func (page *tab) awaitValue(expression, want string) {
	page.t.Helper()
	eventually(page.t, expression+" to be "+want, func() bool { return page.eval(expression) == want })
}

func TestConsoleCommandLineHelp(t *testing.T) {
	t.Parallel()
	page := openTab(t, startCluster(t, 1).nodes[0].consoleURL())
	page.awaitText("nav", "Overview")
	page.do(chromedp.Focus("#command"), chromedp.KeyEvent("conf"))
	page.awaitText("#suggestions", "CONFIG")
	page.do(chromedp.KeyEvent("\tg\t"))
	page.awaitText("#syntax", "CONFIG GET parameter [parameter ...]")
	page.typeCommand("maxclients")
	page.awaitText("#output", "CONFIG GET maxclients")

	for line, reply := range map[string]string{
		"AUHT hunter2": "unknown command", "AUTH hunter2": "keeps no connection", `AUTH "hunter2`: "Unbalanced",
	} {
		page.typeCommand(line)
		page.awaitText("#output", reply)
		page.do(chromedp.KeyEvent(kb.ArrowUp))
		if shown := page.eval(`document.body.innerHTML + command.value`); strings.Contains(shown, "hunter2") {
			t.Errorf("the page shows the password of %s", line)
		}
		page.do(chromedp.KeyEvent(kb.ArrowDown))
	}
	page.do(chromedp.KeyEvent("set k v e"))
	page.awaitText("#suggestions", "EXAT")
	page.checkLayout("completion")
	page.click("#suggestions button", "EXAT")
	page.awaitValue("command.value", "set k v EXAT ")
}

func TestConsoleCreatesKeys(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	page := openTab(t, a.consoleURL()+"#keys")
	create := func(kind, name string) {
		t.Helper()
		page.click(".screen-header .button", "New key")
		page.click("#new-key .tabs button", kind)
		page.awaitText("#new-key .tabs .active", kind)
		page.eval(`document.querySelectorAll("#new-key input").forEach(input => input.value = "5000")`)
		page.submit("#new-key [name=Key]", name)
	}
	create("string", "string")
	page.awaitText("#new-key .failure", "read-only")
	page.click("#lock", "Read-only")
	for _, kind := range []string{"string", "hash", "list", "set", "zset", "stream", "array", "JSON"} {
		create(kind, "new:"+kind)
		page.awaitText(".key-value .screen-header b", "new:"+kind)
		page.awaitText(".key-value .screen-header", "expires in")
		a.awaitReply(kind, "TYPE", "new:"+kind)
	}
	create("string", "new:hash")
	page.awaitText("#new-key .failure", "already exists")
	a.awaitReply("5000", "HGET", "new:hash", "5000")
	page.checkLayout("new-key")
	page.do(chromedp.EmulateViewport(390, 900))
	page.checkLayout("new-key-narrow")
}

func TestConsoleKeepsUnsavedEdit(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	a.mustRun("HSET h first one second two")
	page := openTab(t, a.consoleURL())
	page.showKey("h", "first")
	page.click(".elements button", "first")
	page.click(".value button", "Edit")
	page.fill("textarea", "draft")
	const mayUnload = `dispatchEvent(new Event("beforeunload", { cancelable: true }))`
	page.awaitValue(mayUnload, "false")
	// chromedp sends the events of one key separately, so the last one could press the dialog's Cancel button.
	enter := func(selector, text string) {
		page.eval(`Object.assign(document.querySelector("` + selector + `"), { value: "` + text + `" })
			.dispatchEvent(new KeyboardEvent("keydown", { key: "Enter" }))`)
	}
	for _, leave := range []func(){
		func() { page.click("nav a", "Cluster") },
		func() { page.eval(`history.back()`) },
		func() { page.click(".elements button", "second") },
		func() { page.click(".key-value button", "Reload") },
		func() { enter(".key-value .filter", "s") },
		func() { enter("#command", "SELECT 1") },
		func() { page.eval(`(database.value = 2, database.dispatchEvent(new Event("change")))`) },
	} {
		leave()
		page.confirm("Discard your unsaved edit?", "Cancel")
		page.awaitValue(`[location.hash, database.value, document.querySelector("textarea").value]`, "#keys/h,0,draft")
	}
	page.click("nav a", "Cluster")
	page.awaitText("#confirm[open]", "Discard")
	page.checkLayout("unsaved")
	page.confirm("Discard your unsaved edit?", "Discard")
	page.awaitText("main", "Catalog")
	page.awaitValue(mayUnload, "true")
}
