package main

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
)

// TestBackupsAreVisible follows two isolated nodes that back up to one archive, of which the second is fenced.
func TestBackupsAreVisible(t *testing.T) {
	var store objectstoretest.Memory
	start := func() (*server.Node, *servertest.Client) {
		node := servertest.Start(t, func(cfg *server.Config) {
			cfg.Console.Port = 9121 // or the next free port
			cfg.OpenStore = func(string) (objectstore.Store, error) { return &store, nil }
		})
		return node, servertest.Dial(t, node)
	}
	enable := func(c *servertest.Client, state string) {
		c.Expect("CONFIG SET backup-interval 100ms backup-url /archive", "+OK")
		for end := time.Now().Add(servertest.Timeout); c.Info("troupe_backup_state") != state; {
			if time.Now().After(end) {
				t.Fatalf("backups are not %s: %s", state, c.Do("INFO persistence"))
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	expect := func(text string, patterns ...string) {
		t.Helper()
		for _, pattern := range patterns {
			if !regexp.MustCompile(pattern).MatchString(text) {
				t.Errorf("%s is not in\n%s", pattern, text)
			}
		}
	}
	node, c := start()
	c.ExpectInfo("troupe_backup_state", "off")
	if text := statusOf(t, node) + statusOf(t, node, "--json"); strings.Contains(strings.ToLower(text), "backup") {
		t.Errorf("backups are off, but the status is\n%s", text)
	}
	c.Expect("SET k v", "+OK")
	enable(c, "running")
	expect(statusOf(t, node), `\nBackups to /archive: running; the newest restore point is [\d.]+ s old\.\n`)
	expect(statusOf(t, node, "--json"), `"state": "running"`, `"point": [1-9]`)
	expect(c.Do("MEMORY STATS"), `"backup.backlog" :\d+`)
	expect(consolePage(t, node, "/view"), `"backup":{"url":"/archive","state":"running"`)
	expect(consolePage(t, node, "/metrics"), `\ntroupe_backup_enabled 1\n`, `\ntroupe_backup_point_age_seconds \d`,
		`\ntroupe_backup_backlog_bytes \d`, `\ntroupe_backup_backlog_limit_bytes 5.36870912e\+08\n`,
		`\ntroupe_backup_gaps_total \d`, `\ntroupe_backup_failed_rounds_total \d`,
		`\ntroupe_backup_uploaded_bytes_total [1-9]`)

	second, c := start()
	enable(c, "fenced")
	expect(statusOf(t, second), "Nothing is being backed up",
		"fenced; the archive has the restore points of another cluster")
}

func statusOf(t *testing.T, node *server.Node, flags ...string) string {
	t.Helper()
	_, port, _ := strings.Cut(node.Addr().String(), ":")
	text, err := runCommand(t.Context(), append([]string{"cluster", "status", "--port", port}, flags...)...)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func consolePage(t *testing.T, node *server.Node, path string) string {
	t.Helper()
	r, err := http.Get("http://" + node.ConsoleAddr().String() + path)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestUnsetChecksBackupURL(t *testing.T) {
	dir := t.TempDir() // It must be removed after the node has stopped.
	node := servertest.Start(t, func(cfg *server.Config) {
		cfg.Settings = map[string]string{"backup-url": "/dev/null/archive"}
	})
	c := servertest.Dial(t, node)
	c.Expect("CONFIG SET backup-url "+dir, "+OK")
	c.Match("TROUPE UNSET backup-url", "^-ERR backup-url cannot be unset.* /dev/null/archive")
}
