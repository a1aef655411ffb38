package metrics

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestRules(t *testing.T) {
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		if os.Getenv("TROUPE_REQUIRE_CLIENTS") == "1" {
			t.Fatal(err)
		}
		t.Skip(err)
	}
	var text bytes.Buffer
	dir := t.TempDir()
	err = errors.Join(Rules(&text), os.CopyFS(dir, os.DirFS("testdata")),
		os.WriteFile(filepath.Join(dir, "rules.yaml"), text.Bytes(), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(promtool, "test", "rules", filepath.Join(dir, "rules_test.yaml")).CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestTotalsAreCounters(t *testing.T) {
	for _, m := range slices.Concat(redisMetrics, troupeMetrics) {
		if strings.HasSuffix(m.name, "_total") && m.kind != counter {
			t.Errorf("%s is not a counter", m.name)
		}
	}
}
