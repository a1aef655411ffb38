package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
)

func libraryNamed(name string) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function() return 1 end)", name)
}

// do sends commands, which must succeed.
func (n *testNode) do(lines ...string) {
	n.t.Helper()
	for _, line := range lines {
		if _, err := n.conn.Query(strings.Fields(line)...); err != nil {
			n.t.Fatalf("%s: %v", line, err)
		}
	}
}

// expectContents checks the strings in databases 0 to 2, followed by the names of the libraries.
func (n *testNode) expectContents(want string) {
	n.t.Helper()
	got, err := n.conn.Call("EVAL", `local all = {}
		for db = 0, 2 do
			redis.call('SELECT', db)
			for _, key in ipairs(redis.call('KEYS', '*')) do all[#all+1] = db..':'..key..'='..redis.call('GET', key) end
		end
		return table.concat(all, ' ')`, "0")
	items := strings.Fields(got)
	libraries, listErr := n.conn.Query("FUNCTION", "LIST")
	for _, library := range libraries.Elems {
		items = append(items, string(library.Elems[1].Text))
	}
	slices.Sort(items)
	if got := strings.Join(items, " "); got != want || err != nil || listErr != nil {
		n.t.Errorf("the node has %q (%v, %v), want %q", got, err, listErr, want)
	}
}

func TestRestoreSelection(t *testing.T) {
	source, dir := newArchivingNode(t)
	source.do("SET a old", "SELECT 1", "MSET a old b old")
	source.expect("f", "FUNCTION", "LOAD", libraryNamed("f"))
	at, file := source.awaitPoint(dir), filepath.Join(t.TempDir(), "dump.rdb")
	expectText(t, "Would save 3 keys", "restore", dir, "--at", at, "--to", file, "--dry-run")
	if cli.PathExists(file) {
		t.Error("a dry run has written the file")
	}
	expectText(t, "Saved 3 keys", "restore", dir, "--at", at, "--to", file)
	const before = "0:c=new 1:b=new 1:c=new g"
	target := newTestNode(t, 3, nil)
	for _, tc := range []struct{ flags, preview, want string }{
		{"--db 1", `Database 1: would keep the current version of 1 key: "b"`, "0:c=new 1:a=old 1:b=new 1:c=new g"},
		{"--match a*", `Database 0: would add 1 key: "a"`, "0:a=old 0:c=new 1:a=old 1:b=new 1:c=new g"},
		{"--db 1,2 --match b --match x --overwrite", `would overwrite 1 key: "b"`, "0:c=new 1:b=old 1:c=new g"},
		{"--db 1 --replace", `Database 1: would delete 1 key: "c"`, "0:c=new 1:a=old 1:b=old g"},
		{"--slots 3300 --replace", `would overwrite 1 key: "b"`, "0:c=new 1:b=old 1:c=new g"},
		{"--db all --match [ab] --replace", "would add", "0:a=old 0:c=new 1:a=old 1:b=old 1:c=new g"},
		{"--functions f", `Function libraries: would add 1: "f"`, "0:c=new 1:b=new 1:c=new f g"},
		{"--functions * --replace", `Function libraries: would delete 1: "g"`, "0:c=new 1:b=new 1:c=new f"},
		{"--db 2", "nothing in the backup matches --db 2", before},
		{"--replace", `Database 0: would delete 1 key: "c"`, "0:a=old 1:a=old 1:b=old f"},
	} {
		for _, backup := range [][]string{{dir, "--at", at}, {file}} {
			target.do("FLUSHALL", "FUNCTION FLUSH", "SELECT 0", "SET c new", "SELECT 1", "MSET b new c new")
			target.expect("g", "FUNCTION", "LOAD", libraryNamed("g"))
			args := slices.Concat(backup, strings.Fields(tc.flags))
			target.restore(tc.preview, append(args, "--dry-run")...)
			target.expectContents(before)
			target.restore(" in ", append(args, "--yes")...)
			target.expectContents(tc.want)
		}
	}
	target.restore("Pass --yes", file, "--db", "1", "--replace")
	target.restore("from 0 to 15", file, "--db", "16")
	source.restore("--db 1 --match 'a*' --replace", file, "--db", "1", "--match", "a*") // The undo is limited too.

	part, empty := filepath.Join(t.TempDir(), "part.rdb"), newTestNode(t, 1, nil)
	expectText(t, "Saved 1 key", "restore", dir, "--at", at, "--to", part, "--db", "1", "--match", "a")
	empty.restore("Restored 1 key", part)
	empty.expectContents("1:a=old")
}

func TestReplaceKeepsTheSlotsThatAFileLacks(t *testing.T) {
	node := newTestNode(t, 2, nil)
	node.do("MSET a new {b}2 new")
	node.restore("deleted 1 key", writePartialSnapshot(t, "0-4095", "b"), "--db", "0", "--replace", "--yes")
	node.expectContents("0:a=new 0:b=file")
}

func TestDryRunKeepsUsersAndSettings(t *testing.T) {
	source, dir := newArchivingNode(t)
	source.do("SET a 1", "ACL SETUSER app on", "CONFIG SET timeout 500")
	target := newTestNode(t, 1, nil)
	target.restore("Would restore 2 users", dir, "--at", source.awaitPoint(dir), "--users", "--settings", "--dry-run")
	target.expect("default", "ACL", "USERS")
	target.expect("timeout 0", "CONFIG", "GET", "timeout")
	target.expectContents("")
}

func TestRestoreIndexes(t *testing.T) {
	source, dir := newArchivingNode(t)
	source.do("FT.CREATE idx SCHEMA n NUMERIC", "FT.CREATE both SCHEMA n NUMERIC", "HSET a n 1", "HSET b n 2")
	source.do("FT.SYNUPDATE idx trees oak", "FT.DICTADD d elm", "FT.ALIASADD alias idx")
	at, file := source.awaitPoint(dir), filepath.Join(t.TempDir(), "dump.rdb")
	expectText(t, "Saved 2 keys", "restore", dir, "--at", at, "--to", file)
	target := newTestNode(t, 3, nil)
	for _, tc := range []struct{ flags, preview, want string }{
		{"--replace", `Search indexes: would delete 1: "own"`, "both idx"},
		{"--merge", `Search indexes: would add 1: "idx"`, "both idx own"},
		{"--db 0 --merge", `Search indexes: would add 1: "idx"`, "both idx own"},
		{"--match *", "would add 2 keys", "both own"},
	} {
		for _, backup := range [][]string{{dir, "--at", at}, {file}} {
			target.do("FLUSHALL", "SET k v", "FT.CREATE own SCHEMA n NUMERIC", "FT.CREATE both SCHEMA n NUMERIC")
			args := slices.Concat(backup, strings.Fields(tc.flags))
			target.restore(tc.preview, append(args, "--dry-run")...)
			target.restore(" in ", append(args, "--yes")...)
			target.expect(tc.want, "FT._LIST")
			if strings.Contains(tc.want, "idx") {
				target.expect("trees", "EVAL", "return redis.call('FT.SYNDUMP', 'alias')[2]", "0")
				target.expect("elm", "FT.DICTDUMP", "d")
			}
			for name := range strings.FieldsSeq(tc.want) {
				target.expect("1 b", "FT.SEARCH", name, "@n:[2 2]", "NOCONTENT", "TIMEOUT", "0")
			}
		}
	}
}
