package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// startWithKeys starts a node and runs commands on it.
func startWithKeys(t *testing.T, commands ...string) (port string, c *servertest.Client) {
	t.Helper()
	node := servertest.Start(t, func(cfg *server.Config) {
		cfg.Dump = server.DumpConfig{Dir: t.TempDir(), Name: "dump.rdb"}
	})
	c = servertest.Dial(t, node)
	for _, line := range commands {
		c.Match(line, "^[^-]")
	}
	return strconv.Itoa(node.Addr().Port), c
}

// saveSnapshot saves the keys of c's node, and returns the path of the file.
func saveSnapshot(t *testing.T, c *servertest.Client) string {
	t.Helper()
	c.Expect("SAVE", "+OK")
	dir := strings.Fields(c.Do("CONFIG GET dir"))[1]
	return filepath.Join(strings.Trim(dir, `"]`), "dump.rdb")
}

// writePartialSnapshot writes a snapshot that covers the given slots, and sets each key to "file".
func writePartialSnapshot(t *testing.T, slots string, keys ...string) string {
	t.Helper()
	var file bytes.Buffer
	w := rdb.NewWriter(&file)
	w.Aux("troupe-slots", slots)
	for _, key := range keys {
		fmt.Fprintf(w, "\x00%c%s\x04file", len(key), key)
	}
	path := filepath.Join(t.TempDir(), "dump.rdb")
	if err := w.Close(rdb.Version); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// In these tests, the keys b, c and a are in the slots 3300, 7365 and 15495.

func TestMergeOfPartialSnapshotDeletesNothing(t *testing.T) {
	port, c := startWithKeys(t, "MSET a survived {b}new survived")
	first, second := writePartialSnapshot(t, "0-4095", "b", "{b}new"), writePartialSnapshot(t, "4096-8191", "c")
	expectText(t, "`troupe restore --merge FILE", "import", first, second, "--yes", "--port", port)
	expectText(t, "covers only some slots", "restore", first, "--replace", "--yes", "--port", port)
	c.Expect("DBSIZE", ":2")
	expectText(t, "Added 1 key", "restore", first, "--merge", "--port", port)
	expectText(t, "Added 1 key", "restore", second, "--merge", "--port", port)
	c.Expect("MGET a {b}new b c", `["survived" "survived" "file" "file"]`)

	expectText(t, "Pass --yes", "restore", first, "--overwrite", "--port", port)
	expectText(t, "Wrote 2 keys", "restore", first, "--overwrite", "--yes", "--port", port)
	c.Expect("MGET a {b}new", `["survived" "file"]`)
	c.Expect("DBSIZE", ":4")
}

func TestMergeOfSomeSlots(t *testing.T) {
	large := strings.Repeat("0123456789", 200_000)
	_, source := startWithKeys(t, "MSET a old b old {b}kept old c old", "SET {b}large "+large,
		"HSET {b}hash f v", "HPEXPIREAT {b}hash 9000000000000 FIELDS 1 f", "PEXPIREAT b 9000000000001",
		"SELECT 3", "RPUSH {b}list x y")
	source.SendArgs("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('one', function() return 1 end)")
	source.Read()
	const manyKeys = 1000 // A merge needs several batches for them.
	for i := range manyKeys {
		source.Do(fmt.Sprintf("SET {b}%d v", i))
	}
	file := saveSnapshot(t, source)

	port, c := startWithKeys(t, "SET {b}kept new", "SET other new")
	expectText(t, `1 key already existed: "{b}kept" in database 0.`,
		"restore", file, "--slots", "3000-4000,7365", "--port", port)
	c.Expect("MGET a b {b}kept c other", `[nil "old" "new" "old" "new"]`)
	c.Expect("PEXPIRETIME b", ":9000000000001")
	c.Expect("HPEXPIRETIME {b}hash FIELDS 1 f", "[:9000000000000]")
	c.Expect("STRLEN {b}large", fmt.Sprint(":", len(large)))
	c.Expect("FUNCTION LIST", "[]")

	expectText(t, "Added 1 key and 1 function library", "restore", file, "--merge", "--port", port)
	expectText(t, "Added 0 keys in", "restore", file, "--merge", "--port", port)
	c.Expect("FCALL one 0", ":1")
	c.Expect("SELECT 3", "+OK")
	c.Expect("LRANGE {b}list 0 -1", `["x" "y"]`)
	c.Expect("DBSIZE", fmt.Sprint(":", manyKeys+1))

	c.Expect("CONFIG SET proto-max-bulk-len 1mb", "+OK")
	expectText(t, `"{b}large" exceeds proto-max-bulk-len`, "restore", file, "--merge", "--port", port)
}

// A key pattern changes the slot of a key, so --slots must select keys as the cluster places them.
func TestMergeOfSomeSlotsFollowsKeyPatterns(t *testing.T) {
	port := startTestNode(t, nil, func(cfg *server.Config) { cfg.KeyPatterns, _ = topology.NewKeyPatterns("b") })
	file := writePartialSnapshot(t, "0-16383", "b1", "b2", "c")
	expectText(t, "Added 2 keys", "restore", file, "--slots", "3300", "--port", port)
}

func TestMergeRejectsBadInput(t *testing.T) {
	port, c := startWithKeys(t)
	good, damaged := writePartialSnapshot(t, "0-4095", "b"), writePartialSnapshot(t, "4096-8191", "c")
	content, _ := os.ReadFile(damaged)
	if err := os.WriteFile(damaged, bytes.Replace(content, []byte("file"), []byte("fill"), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	expectText(t, "the file is damaged", "restore", damaged, "--merge", "--port", port)
	expectText(t, "not a slot", "restore", good, "--slots", "5-16384", "--port", port)
	expectText(t, "at least one slot", "restore", good, "--slots", "", "--port", port)
	c.Expect("DBSIZE", ":0")
}
