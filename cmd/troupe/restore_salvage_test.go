package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// copyWithout returns a copy of an archive that lacks the objects which match a pattern.
func copyWithout(t *testing.T, dir, pattern string) string {
	t.Helper()
	damaged := t.TempDir()
	err := os.CopyFS(damaged, os.DirFS(dir))
	paths, _ := filepath.Glob(filepath.Join(damaged, pattern))
	for _, path := range paths {
		err = errors.Join(err, os.Remove(path))
	}
	if err != nil || len(paths) == 0 {
		t.Fatalf("removing %s (%q): %v", pattern, paths, err)
	}
	return damaged
}

// The keys b, c and a are in the slots 3300, 7365 and 15495.
func TestSalvage(t *testing.T) {
	intact := t.TempDir()
	t.Run("source", func(t *testing.T) { // The node stops at the end, so that its archive can be copied.
		source := newTestNode(t, 4, nil)
		source.do("SET b old") // An empty base backup would not be needed.
		source.expect("OK", "CONFIG", "SET", "backup-url", intact, "backup-interval", "100ms")
		source.awaitPoint(intact)
		source.do("MSET a old c old")
		source.expect("f", "FUNCTION", "LOAD", libraryNamed("f"))
		source.awaitPoint(intact)
		noise := make([]byte, 100_000) // This is too large to be stored in a manifest.
		_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
		source.expect("OK", "SET", "b", string(noise))
		source.awaitPoint(intact)
		source.do("DEL b")
		source.awaitPoint(intact)
	})
	changes, _ := filepath.Glob(filepath.Join(intact, "changes/*/*"))
	manifest, _, _ := strings.Cut(filepath.Base(changes[0]), "-")
	target := newTestNode(t, 3, nil)
	for _, pattern := range []string{"bases/*-00000-*", "changes/*/*", "points/*/" + manifest} {
		dir, file := copyWithout(t, intact, pattern), filepath.Join(t.TempDir(), "salvaged.rdb")
		out, err := runCommand(t.Context(), "backup", "list", dir)
		if !strings.Contains(fmt.Sprint(err), "is missing") || strings.Contains(out, "Restorable") {
			t.Errorf("without %s, the list is %q and %v", pattern, out, err)
		}
		target.do("FLUSHALL", "FUNCTION FLUSH")
		target.restore("add --salvage", dir)
		target.restore("is missing", dir, "--slots", "4095-16383")
		target.restore("no key could be salvaged", dir, "--slots", "0-4095", "--salvage")
		target.restore("Added 2 keys in", dir, "--slots", "4096-16383")
		target.do("FLUSHALL")
		target.restore("slots 0-4095 are left out, so transactions", dir, "--salvage")
		target.expectContents("0:a=old 0:c=old f")

		target.do("MSET a new {a}2 new b new")
		target.restore("Slots 0-4095 cannot be read, because object "+pattern[:5], dir,
			"--salvage", "--replace", "--yes")
		target.expectContents("0:a=old 0:b=new 0:c=old f")
		expectText(t, "Saved 2 keys", "restore", dir, "--salvage", "--to", file)
		target.restore("covers only some slots", file, "--replace", "--yes")
	}

	dir := copyWithout(t, intact, "state/*")
	target.do("FLUSHALL")
	expectText(t, "is missing", "backup", "list", dir)
	target.restore("is missing", dir, "--db", "0", "--users")
	target.restore("Added 2 keys", dir, "--db", "0")
	target.restore("key patterns are left out", dir, "--salvage", "--replace", "--yes")
	target.expectContents("0:a=old 0:c=old f")
}
