package main

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

func TestStandbyCommands(t *testing.T) {
	dir := t.TempDir() // It is removed after the nodes have stopped.
	source := servertest.Dial(t, servertest.Start(t))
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
	expect("^Promoted at restore point "+point+`\. Clients can write\.\n$`, "standby", "promote")
	servertest.Dial(t, node).Expect("APPEND k w", ":2")
	expect("^error: the cluster has keys", "standby", "start", dir)
}
