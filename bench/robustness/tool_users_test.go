package robustness

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestDocumentedToolUsers runs each tool as the user that the security page defines for it. Nothing may be denied.
func TestDocumentedToolUsers(t *testing.T) {
	t.Parallel()
	n, file := startCluster(t, 2, "--shards", "2").nodes[0], filepath.Join(t.TempDir(), "dump.rdb")
	for _, command := range documentedCommands(t, "Create users for tools") {
		n.mustDo(command...)
	}
	start := func(user string, args ...string) *process {
		return launch(t, nil, append(args, "-h", n.addr(), "--user", user, "-a", user+"-password")...)
	}
	run := func(user string, args ...string) {
		if p := start(user, args...); p.exitCode(t) != 0 || strings.Contains(p.stdout.String(), "skipped") {
			t.Errorf("%v as %s: %s%s", args, user, p.stdout.String(), p.stderr.String())
		}
	}
	n.mustDo("SET", "key", "value")
	run("backup", "backup", file)
	n.mustDo("FLUSHALL")
	run("restore", "restore", file)
	if got := n.mustDo("GET", "key"); got != "value" {
		t.Errorf("restored %q", got)
	}
	run("monitor", "cluster", "status", "--shards")
	top := start("monitor", "top")
	eventually(t, "the output of top", func() bool { return strings.Contains(top.stdout.String(), "COMMANDS/S") })
	if denials, err := n.do("ACL", "LOG"); err != nil || len(denials.Elems) > 0 {
		t.Errorf("ACL LOG: %s %v", denials.Format(), err)
	}
}
