package robustness

import (
	"os"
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
		"snapshot in --dir":            "--dir d --appendonly no",
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			args := append(strings.Fields(flags), "--port", "0", "--console-port", "0")
			usesLog := !strings.Contains(flags, "--appendonly no")
			if !usesLog {
				args = append(args, "--save", "3600 1")
			}
			p := launch(t, nil, args...)
			c := dial(t, p.addr(t))
			do(t, c, "SET", "k", "v")
			if usesLog {
				expectStartupError(t, nil, args, "in use by another node", "its own --dir")
			} else {
				do(t, c, "SAVE")
				if readFileOrEmpty(filepath.Join("d", "dump.rdb")) == "" {
					t.Error("the snapshot is not in --dir")
				}
			}
			_ = p.cmd.Process.Kill()
			<-p.done
			if got := do(t, dial(t, launch(t, nil, args...).addr(t)), "GET", "k"); got != `"v"` {
				t.Errorf("GET k after the crash: %s", got)
			}
		})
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
