package main

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"os"
	"path/filepath"
	"testing"
)

func TestImportFromOwnNodeIsRefused(t *testing.T) {
	port := startTestNode(t, nil)
	expectText(t, "is a node of this cluster", "import", "redis://127.0.0.1:"+port, "--yes", "--port", port)
	expectText(t, "No import is in progress.", "import", "stop", "--port", port)
}

func TestAOFIsRefused(t *testing.T) {
	port, c := startWithKeys(t, "SET saved 1")
	snapshot, err := os.ReadFile(saveSnapshot(t, c))
	if err != nil {
		t.Fatal(err)
	}
	c.Expect("RENAME saved kept", "+OK")
	const command = "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n"
	dir := t.TempDir()
	files := map[string]string{
		"plain": command, "annotated": "#TS:1\r\n" + command, "preamble": string(snapshot) + command,
		"a.1.base.rdb": string(snapshot), "a.1.incr.aof": "", "a.manifest": "file a.1.base.rdb seq 1 type b\n",
	}
	paths := []string{dir}
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		paths = append(paths, path)
	}
	for _, path := range paths {
		for _, args := range [][]string{{"import"}, {"restore", "--merge"}, {"restore", "--replace"}} {
			expectText(t, "start redis-server on it", append(args, path, "--yes", "--port", port)...)
		}
	}
	c.Expect("KEYS *", `["kept"]`)
	c.Expect("INCR kept", ":2")
	for name, want := range files {
		if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(got) != want {
			t.Errorf("%s has changed (%v)", name, err)
		}
	}

	// Without its manifest, a base is an ordinary RDB file.
	if err := os.Remove(filepath.Join(dir, "a.manifest")); err != nil {
		t.Fatal(err)
	}
	expectText(t, "Imported 1 key", "import", filepath.Join(dir, "a.1.base.rdb"), "--yes", "--port", port)
}

func TestImportRefusesToMerge(t *testing.T) {
	port, c := startWithKeys(t)
	args := []string{"import", saveSnapshot(t, c), "--yes", "--port", port}
	c.Expect("SET kept 1", "+OK")
	for _, flags := range [][]string{{"--merge"}, {"--overwrite"}, {"--slots", "0-5"}, {"--slots=0-5"}} {
		expectText(t, "`troupe restore FILE", append(args, flags...)...)
	}
	t.Setenv("TROUPE_MERGE", "true")
	expectText(t, "TROUPE_MERGE", args...)
	c.Expect("KEYS *", `["kept"]`)
}

func TestImportCompressedFile(t *testing.T) {
	port, c := startWithKeys(t)
	c.Expect("SET a 1", "+OK")
	plain, readErr := os.ReadFile(saveSnapshot(t, c))
	var compressed bytes.Buffer
	w, path := gzip.NewWriter(&compressed), filepath.Join(t.TempDir(), "export.rdb.gz")
	_, err := w.Write(plain)
	if err := cmp.Or(readErr, err, w.Close(), os.WriteFile(path, compressed.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"import"}, {"restore"}, {"restore", "--merge"}} {
		c.Expect("FLUSHALL", "+OK")
		expectText(t, "1 key", append(args, path, "--port", port)...)
		c.Expect("GET a", `"1"`)
	}
	if err := os.Truncate(path, int64(compressed.Len()-1)); err != nil {
		t.Fatal(err)
	}
	expectText(t, "cannot decompress", "import", path, "--yes", "--port", port)
}
