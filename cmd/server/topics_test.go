package server

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// TestTopicsAreUnique verifies that no two peer topics use the same byte.
func TestTopicsAreUnique(t *testing.T) {
	files, _ := filepath.Glob("*.go")
	for _, dir := range []string{"session", "pubsub", "conn", "settings", "tracking", "export", "importer"} {
		more, _ := filepath.Glob(filepath.Join(dir, "*.go"))
		files = append(files, more...)
	}
	topic, found := regexp.MustCompile(`(\w+)\s+peer\.Topic = ('.')`), map[string]string{}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range topic.FindAllStringSubmatch(string(text), -1) {
			if other := found[m[2]]; other != "" {
				t.Errorf("%s and %s both use %s", m[1], other, m[2])
			}
			found[m[2]] = m[1]
		}
	}
	if len(found) < 5 {
		t.Errorf("only %d topics were found", len(found))
	}
}
