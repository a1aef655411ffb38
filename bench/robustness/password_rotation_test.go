package robustness

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// documentedCommands returns the arguments of the redis-cli commands in a section of the security page.
func documentedCommands(t *testing.T, heading string) (commands [][]string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/operating/security.md")
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	section = strings.NewReplacer("\\\n", "", "'", "").Replace(section)
	for _, match := range regexp.MustCompile(`(?m)^ *redis-cli (.*)`).FindAllStringSubmatch(section, -1) {
		commands = append(commands, strings.Fields(match[1]))
	}
	if len(commands) == 0 {
		t.Fatalf("the section %q has no commands: %v", heading, err)
	}
	return commands
}

func putFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// silenceDiskAlerts silences the alerts about the disk until the year 2100. A node with a data directory raises them on
// a machine whose disk is nearly full or slow, which says nothing about Troupe.
func (n *node) silenceDiskAlerts() {
	n.c.t.Helper()
	n.mustDo("CONFIG", "SET", "alert-silence", "disk:4102444800 slow_disk:4102444800")
}

// noAlerts matches the output of `troupe cluster status` if no alert is firing, other than silenced ones.
const noAlerts = "No action is needed|The cluster is ready|There are no new alerts"

// awaitStatusText waits until the output of `troupe cluster status` matches the regular expression want.
func (n *node) awaitStatusText(want string) {
	n.c.t.Helper()
	pattern := regexp.MustCompile(want)
	n.c.await("the status to say "+want, func() string {
		p := launch(n.c.t, nil, "cluster", "status", "--port", strconv.Itoa(n.port), "--pass", n.c.pass)
		p.exitCode(n.c.t)
		if pattern.MatchString(p.stdout.String()) {
			return ""
		}
		time.Sleep(10 * pollInterval)
		return p.stdout.String() + p.stderr.String()
	})
}

// expectRevoked checks that a password does not give access to a node.
func (n *node) expectRevoked(password string) {
	n.c.t.Helper()
	if v, err := doWithPassword(n, password, "PING"); err != nil || !strings.HasPrefix(v.Format(), "-NOAUTH") {
		n.c.t.Errorf("%s, with the password %s: %s %v", n.name, password, v.Format(), err)
	}
}

// startLogins increments a counter through each node until stop is called, and logs in again for every command. acked
// counts the increments.
func startLogins(t *testing.T, password string, acked *atomic.Int64, nodes ...*node) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for _, n := range nodes {
		clients.Go(func() {
			for last := false; !last; time.Sleep(5 * time.Millisecond) {
				last = ctx.Err() != nil
				if v, err := doWithPassword(n, password, "INCR", "logins"); err != nil || v.Kind == client.Error {
					t.Errorf("%s, with %s: %s %v", n.name, password, v.Format(), err)
					return
				}
				acked.Add(1)
			}
		})
	}
	t.Cleanup(clients.Wait)
	return func() {
		cancel()
		clients.Wait()
	}
}

// TestPasswordRotation follows the documented procedure under load, and then restarts every node.
func TestPasswordRotation(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	steps, file := documentedCommands(t, "Rotate a password"), filepath.Join(t.TempDir(), "password")
	c := newCluster(t, 3, "--requirepass-file", file, "--shards", "3")
	c.pass = "old-password"
	putFile(t, file, c.pass)
	for _, n := range c.nodes {
		n.noPass, n.dir = true, t.TempDir()
	}
	c.start(c.nodes...)
	first := c.nodes[0]
	// The long timeout keeps a busy machine from causing a failover, which would interrupt the clients.
	first.mustDo("CONFIG", "SET", "failover-timeout", "30000")
	first.silenceDiskAlerts()
	c.awaitBalanced(c.nodes...)

	var acked atomic.Int64
	stopOld := startLogins(t, c.pass, &acked, c.nodes...)
	first.mustDo(steps[0]...)
	c.pass = "new-password"
	stopNew := startLogins(t, c.pass, &acked, c.nodes...)
	stopOld()
	putFile(t, file, c.pass)
	first.mustDo(steps[1]...)
	first.awaitStatusText(noAlerts)
	stopNew()

	for i, n := range c.nodes {
		stop := startLogins(t, c.pass, &acked, c.nodes[(i+1)%3])
		n.terminate()
		c.start(n)
		c.awaitBalanced(c.nodes...)
		n.awaitStatusText(noAlerts)
		stop()
		n.expectRevoked("old-password")
		if out := n.stdout.String(); strings.Contains(out, "requirepass") {
			t.Errorf("%s complains about a current password:\n%s", n.name, out)
		}
	}
	if got := first.mustDo("GET", "logins"); got != fmt.Sprint(acked.Load()) {
		t.Errorf("the counter is %s after %d increments", got, acked.Load())
	}

	added := c.addNode()
	added.noPass, added.dir = true, t.TempDir()
	putFile(t, file, "old-password")
	added.expectStartupFailure("does not match the cluster's password")
	putFile(t, file, c.pass)
	c.start(added)
}

// TestOutdatedPasswordInConfiguration checks that a revoked password in a node's configuration is reported, does not
// prevent a restart, and is not brought back by a restart, ACL LOAD or CONFIG REWRITE.
func TestOutdatedPasswordInConfiguration(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	conf, users := filepath.Join(t.TempDir(), "troupe.conf"), filepath.Join(t.TempDir(), "users.acl")
	putFile(t, conf, "requirepass old\n")
	putFile(t, users, "user app on >app +get\n")
	c := newCluster(t, 1, conf, "--aclfile", users)
	n := c.nodes[0]
	c.pass, n.noPass, n.dir = "old", true, t.TempDir()
	c.start(n)
	n.silenceDiskAlerts()
	n.mustDo("ACL", "SETUSER", "default", ">new", "<old")
	c.pass = "new"
	n.awaitStatusText("On n1, requirepass is not a current password")
	n.terminate()
	c.start(n)
	n.mustDo("ACL", "LOAD")
	n.expectRevoked("old")

	putFile(t, conf, "requirepass new\n")
	n.terminate()
	c.start(n)
	n.mustDo("CONFIG", "REWRITE")
	if text, err := os.ReadFile(conf); !strings.Contains(string(text), "requirepass new") {
		t.Errorf("after CONFIG REWRITE: %s %v", text, err)
	}
	n.mustDo("ACL", "SETUSER", "app", ">other", "<app")
	n.awaitStatusText("differ from ACL LIST")
	n.mustDo("ACL", "SAVE")
	n.awaitStatusText(noAlerts)
}
