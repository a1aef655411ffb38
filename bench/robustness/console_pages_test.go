//go:build browser

package robustness

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/node/version"
)

func TestConsoleNodePage(t *testing.T) {
	t.Parallel()
	c := startWithDirs(t, 3, "--replication-factor", "2")
	a, b := c.nodes[0], c.nodes[1]
	page := openTab(t, a.consoleURL()+"/#cluster")
	page.click(".node-link", b.name)
	page.awaitText("h2", b.name+" is up.")
	for _, want := range []string{b.addr(), version.Number, "Uptime", " free, ", "does not use TLS"} {
		page.awaitText(".details", want)
	}
	page.awaitChart("Memory", "B")
	b.kill()
	page.awaitText(".screen-header", "recovers its data from its disk")
	page.awaitText("#last-minutes", "not reporting")
	page.open("node/absent")
	page.awaitText("h2", "no node named absent")
}

func TestConsoleBackupsPage(t *testing.T) {
	t.Parallel()
	c, archive := startWithDirs(t, 2, "--shards", "4"), t.TempDir()
	a, b := c.nodes[0], c.nodes[1]
	page := openTab(t, a.consoleURL()+"/#backups")
	page.awaitText("h2", "Backups are off.")
	b.mustDo("CONFIG", "SET", "backup-url", archive, "backup-interval", "200ms")
	eventually(t, "a restore point", func() bool { return infoField(t, b.addr(), "troupe_backup_point_time") != "0" })
	b.mustDo("SET", "k", "v")
	b.mustDo("FLUSHALL")
	c.awaitPoint(archive)
	page.awaitText("h2", "The newest restore point is")
	page.awaitText("#archive", "FLUSHALL by default")

	command := strings.Fields(page.eval(`document.querySelector("#archive code").innerText`))
	restore := a.cliCommand()
	restore.Args, restore.Dir = command, t.TempDir()
	mustRun(t, restore)
	b.mustDo("RENAME", "k", "restored")

	b.terminate()
	c.start(b)
	page = openTab(t, a.consoleURL()+"/#backups")
	page.awaitText("#audit", "FLUSHALL by user default from 127.0.0.1:")
}

func TestConsoleUsersPage(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	const hostile = "<img/src/onerror=window.attacked=1>"
	a.mustDo("ACL", "SETUSER", hostile, "on", ">secret", "~app:*", "+get")
	conn := dial(t, b.addr())
	do(t, conn, "AUTH", hostile, "secret")
	do(t, conn, "GET", "forbidden")
	page := openTab(t, a.consoleURL()+"/#users")
	page.awaitText("#users", hostile+"\t1 password\t~app:*")
	page.awaitText("#denials", "key forbidden\t"+hostile)
	if text := page.eval(`document.body.innerHTML + window.attacked`); strings.Contains(text, "2bb80d53") ||
		!strings.HasSuffix(text, "undefined") {
		t.Errorf("the page shows the hash of a password, or has run a script: %s", text)
	}
	page.typeCommand("ACL LOG RESET")
	page.awaitText("#output", "Not executed: the console is read-only.")
	page.click("#lock", "Read-only")
	page.click("#users .button", "Disable")
	page.awaitText("#users", "disabled")
}
