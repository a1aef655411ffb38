package main

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

func TestStandbyCommands(t *testing.T) {
	dir := t.TempDir() // It is removed after the nodes have stopped.
	sourceNode := servertest.Start(t)
	source := servertest.Dial(t, sourceNode)
	node := servertest.Start(t, func(cfg *server.Config) { cfg.Console.Port = 9121 }) // or the next free port
	source.Expect("SET k v", "+OK")
	source.Expect("CONFIG SET backup-interval 100ms backup-url "+dir, "+OK")
	expect := func(pattern string, args ...string) {
		t.Helper()
		text, err := runCommand(t.Context(), append(args, "--port", strconv.Itoa(node.Addr().Port))...)
		if err != nil {
			text += "error: " + err.Error()
		}
		if !regexp.MustCompile(pattern).MatchString(text) {
			t.Errorf("%v: got %q, want %s", args, text, pattern)
		}
	}
	const point = `20\d\d-\d\d-\d\dT[\d:.]+Z`
	expect("^error: the cluster is not a standby", "standby", "status")
	expect("^error: there is no backup archive at", "standby", "start", t.TempDir())
	expect("Following /.* at "+point+` \([\d.]+ s behind\)\. Clients can read\.\n$`, "standby", "start", dir)
	expect("^Following /", "standby", "status")
	expect(`"phase": "following"`, "cluster", "status", "--json")
	expect(`standby of /\S+,\s+\d+ s behind`, "cluster", "status")
	if page := consolePage(t, node, "/metrics"); !strings.Contains(page, "\ntroupe_standby_enabled 1\n") ||
		!strings.Contains(page, "\ntroupe_standby_lag_seconds ") {
		t.Errorf("the metrics lack the standby:\n%s", page)
	}
	expect("already a standby(.|\n)*--yes", "standby", "start", dir)
	expect("--yes", "standby", "reset")
	expect("so it is running(.|\n)*--yes", "standby", "promote")
	expect("^Promoted at restore point "+point+`\. Clients can write\.\n.*a drill`, "standby", "promote", "--drill")
	servertest.Dial(t, node).Expect("APPEND k w", ":2")
	expect("will be replaced(.|\n)*--yes", "standby", "start", dir)
	expect("Clients can read", "standby", "start", dir, "--yes")
	expect("error: .*is a standby", "restore", dir, "--merge")
	source.Expect("ACL SETUSER app on >secret +@all ~*", "+OK")
	source.Expect("CONFIG SET maxmemory-policy allkeys-lru", "+OK")
	promoted := servertest.Dial(t, node)
	promoted.Expect("CONFIG SET timeout 500", "+OK")
	promoted.Expect("ACL SETUSER revoked on", "+OK")
	source.Expect("SET k w", "+OK")
	awaitOutput(t, fmt.Sprint("troupe standby status --port ", node.Addr().Port), "allkeys-lru there, the default here")
	expect(`app \(missing here\)`, "standby", "status")
	expect("^WARNING.*: revoked .only here.*\nPromoted(.|\n)*now owns the archive(.|\n)*no backups until",
		"standby", "promote", "--yes", "--users", "--settings")
	promoted.Expect("CONFIG GET timeout", `["timeout" "0"]`)
	promoted.Expect("AUTH app secret", "+OK")
	promoted.Match("CONFIG GET maxmemory-policy", "allkeys-lru")

	source.Do("SET k late") // The source reads the archive once it fails to add this change.
	status := fmt.Sprint("troupe cluster status --port ", sourceNode.Addr().Port)
	awaitOutput(t, status, "Writes are refused")
	confirmSuggestion(t, status, "troupe backup allow-writes")
	source.Expect("SET k allowed", "+OK")
}

// confirmSuggestion runs the command with the given prefix that line suggests. That command must need --yes.
func confirmSuggestion(t *testing.T, line, prefix string) {
	t.Helper()
	out, err := runAsUser(t, line)
	match := regexp.MustCompile("`(" + prefix + "[^`]*)`").FindStringSubmatch(out)
	if match == nil {
		t.Fatalf("%s does not suggest %s:\n%s%v", line, prefix, out, err)
	}
	if _, err := runAsUser(t, match[1]); err == nil {
		t.Errorf("%s needs no confirmation", match[1])
	}
	runSuggestion(t, match[1]+" --yes")
}

// TestRecoveryFromTotalLoss follows the advice of a new cluster that finds the archive of its predecessor.
func TestRecoveryFromTotalLoss(t *testing.T) {
	dir := t.TempDir()
	start := func(write string) (*server.Node, *servertest.Client, string) {
		node := servertest.Start(t)
		c := servertest.Dial(t, node)
		c.Expect(write, "+OK")
		c.Expect("CONFIG SET backup-interval 100ms backup-url "+dir, "+OK")
		return node, c, fmt.Sprint(" --port ", node.Addr().Port)
	}
	lost, _, _ := start("SET old 1")
	awaitOutput(t, "troupe backup list "+dir, "Restorable")
	lost.Archiver.Stop()

	_, c, port := start("SET new 1")
	followSuggestion(t, "troupe cluster status"+port, "troupe restore", "troupe backup take-over")
	c.Expect("EXISTS old new", ":2")
	restore := "troupe restore " + dir + " --merge" + port
	confirmSuggestion(t, restore, "troupe backup take-over")
	awaitOutput(t, "troupe cluster status"+port, "running; the newest")
	if _, err := runAsUser(t, restore); !strings.Contains(fmt.Sprint(err), "so choose a point") {
		t.Errorf("a restore across the takeover returned %v", err)
	}
	runSuggestion(t, restore+" --at 0s")
}
