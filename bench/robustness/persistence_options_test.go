package robustness

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
)

// TestPersistenceOptionsSurviveACrash starts a standalone node with each way of enabling persistence, kills it, and
// checks that its data survives.
func TestPersistenceOptionsSurviveACrash(t *testing.T) {
	if _, err := target.Build(); err != nil { // The build needs the original working directory.
		t.Fatal(err)
	}
	for name, flags := range map[string]string{
		"log in the working directory": "--appendonly yes",
		"log in --dir":                 "--dir d",
		"snapshot in --dir":            "--dir d --appendonly no",
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			args := append(strings.Fields(flags), "--port", "0", "--console-port", "0")
			logs := !strings.Contains(flags, "--appendonly no")
			if !logs {
				args = append(args, "--save", "3600 1")
			}
			p := launch(t, nil, args...)
			c := dial(t, p.addr(t))
			do(t, c, "SET", "k", "v")
			if logs {
				expectStartupError(t, nil, args, "in use by another node", "its own --dir")
			} else if do(t, c, "SAVE"); readFileOrEmpty(filepath.Join("d", "dump.rdb")) == "" {
				t.Error("the snapshot is not in --dir")
			}
			_ = p.cmd.Process.Kill()
			<-p.done
			if got := do(t, dial(t, launch(t, nil, args...).addr(t)), "GET", "k"); got != `"v"` {
				t.Errorf("GET k after the crash: %s", got)
			}
		})
	}
}

func TestAppendOnlyLeavesAForeignDataDirectoryAlone(t *testing.T) {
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
