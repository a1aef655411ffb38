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

func TestRulesLinkToSectionsThatExist(t *testing.T) {
	_, path, _ := strings.Cut(runbookURL, "/main/")
	page, err := os.ReadFile("../../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	anchors := strings.NewReplacer("`", "", " ", "-").Replace(strings.ToLower(string(page)))
	for _, r := range rules[1:] { // The first rule links to the section of the alert that it forwards.
		if !strings.Contains(anchors, "#-"+r.section+"\n") {
			t.Errorf("%s links to #%s, which %s does not have", r.name, r.section, path)
		}
	}
}

func TestTotalsAreCounters(t *testing.T) {
	for _, m := range slices.Concat(redisMetrics, troupeMetrics) {
		if strings.HasSuffix(m.name, "_total") && m.kind != counter {
			t.Errorf("%s is not a counter", m.name)
		}
	}
}
