package robustness

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
)

// TestPersistenceOptionsSurviveACrash tries each way of enabling persistence on a standalone node. It kills the node
// and checks that the data survives.
func TestPersistenceOptionsSurviveACrash(t *testing.T) {
	if _, err := target.Build(); err != nil { // Build now, because the subtests change the working directory.
		t.Fatal(err)
	}
	for name, flags := range map[string]string{
		"log in the working directory": "--appendonly yes",
		"log in --dir":                 "--dir d",
		"save points in --dir":         "--dir d --appendonly no",
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			args := append(strings.Fields(flags), "--port", "0", "--console-port", "0")
			if strings.Contains(flags, "--appendonly no") {
				args = append(args, "--save", "3600 1")
			}
			p := launch(t, nil, args...)
			c := dial(t, p.addr(t))
			do(t, c, "SET", "k", "v")
			expectStartupError(t, nil, append(args, "--appendonly", "yes"), "in use by another node", "its own --dir")
			_ = p.cmd.Process.Kill()
			<-p.done
			if got := do(t, dial(t, launch(t, nil, args...).addr(t)), "GET", "k"); got != `"v"` {
				t.Errorf("GET k after the crash: %s", got)
			}
		})
	}
}

// TestUnchangedRedisConfSurvivesACrash kills three nodes whose file has the persistence directives of a stock
// redis.conf.
func TestUnchangedRedisConfSurvivesACrash(t *testing.T) {
	t.Parallel()
	const text = "dbfilename dump.rdb\ndir ./\nappendonly no\nappendfsync everysec\n"
	path := writeFile(t, t.TempDir(), "redis.conf", text)
	c := newCluster(t, 3, path, "--shards", "3")
	for _, n := range c.nodes {
		dir := t.TempDir()
		n.wrap = func(cmd *exec.Cmd) { cmd.Dir, cmd.Env = dir, append(cmd.Env, "TROUPE_SAVE=") }
	}
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	first := c.nodes[0]
	populate(t, first, 500)
	first.mustRun("SAVE", "SET later 1")
	for _, n := range c.nodes {
		n.kill()
	}
	for _, want := range []string{"redis.conf:3: appendonly has no effect", "with a log of every change"} {
		if out := first.stdout.String(); !strings.Contains(out, want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	expectReply(t, first.addr(), "501", "DBSIZE")
	expectReply(t, first.addr(), "3600 1", "CONFIG", "GET", "save")
	if got := readFileOrEmpty(path); got != text {
		t.Errorf("the file has changed to:\n%s", got)
	}
}

func TestAppendOnlyRejectsForeignDataDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "data"), 0o700); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(dir, "data"), "customers.csv", "")
	expectStartupError(t, nil, []string{"--dir", dir, "--port", "0", "--console-port", "0"}, "do not belong to Troupe")
}

func TestPersistenceOptionsWithoutEffectAreReported(t *testing.T) {
	t.Parallel()
	p := launch(t, nil, "--appendfsync", "always", "--port", "0", "--console-port", "0")
	c := dial(t, p.addr(t))
	if out := p.stdout.String(); !strings.Contains(out, "--appendfsync has no effect: appendonly is no") {
		t.Errorf("unexpected output:\n%s", out)
	}
	do(t, c, "CONFIG", "SET", "appendfsync", "everysec")
	eventually(t, "a warning", func() bool {
		return strings.Contains(p.stderr.String(), "no effect with appendonly no")
	})
}
