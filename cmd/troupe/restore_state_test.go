package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/objectstore"
)

func TestRestoreUsersAndSettings(t *testing.T) {
	source, dir := newArchivingNode(t)
	source.expect("OK", "CONFIG", "SET", "hash-max-listpack-entries", "1", "timeout", "500", "maxmemory", "1gb",
		"masterauth", "secret")
	source.expect("2", "HSET", "h", "a", "1", "b", "2")
	source.expect("OK", "ACL", "SETUSER", "(app", "on", ">app-secret", "~a)", "+get", "(~b) +set)")
	source.expect("OK", "ACL", "SETUSER", "zed", "on", ">zed-secret", "~*", "+@all")
	source.expect("OK", "ACL", "SETUSER", "default", ">old-secret", "-acl|setuser")
	source.awaitPoint(dir)
	list, err := source.conn.Query("ACL", "LIST")
	if err != nil {
		t.Fatal(err)
	}
	var users []string // (app, default and zed
	for _, line := range list.Elems {
		users = append(users, string(line.Text))
	}

	plain := newTestNode(t, 2, nil)
	plain.restore("Restored 1 key", dir)
	plain.expect("default", "ACL", "USERS")
	plain.expect("timeout 0", "CONFIG", "GET", "timeout")

	// The default user loses the permission to change users, so it must come after zed.
	target := newTestNode(t, 2, nil)
	target.expect("OK", "ACL", "SETUSER", "zed", "on", "nopass", "(~other +get)")
	out, err := runCommand(t.Context(), "restore", dir, "--port", target.port, "--users", "--settings")
	if err != nil || !strings.Contains(out, "maxmemory") || strings.Contains(out, "secret") ||
		strings.Contains(out, "backup-interval") {
		t.Fatalf("restore: %s%v", out, err)
	}
	target.expect(strings.Join(users, " "), "ACL", "LIST")
	for name, want := range map[string]string{
		"timeout": "500", "maxmemory": "0", "masterauth": "", "backup-url": "", "backup-interval": "2s",
	} {
		target.expect(strings.TrimSpace(name+" "+want), "CONFIG", "GET", name)
	}
	target.expect("hashtable", "OBJECT", "ENCODING", "h")
	target.restore("requires a password", dir, "--merge")
	target.restore("cannot restore user", dir, "--merge", "--users", "--pass", "old-secret")
	target.restore("Restored 3 users: '(app', default, zed",
		dir, "--merge", "--users", "--user", "zed", "--pass", "zed-secret")

	// The operator's password stays valid.
	plain.expect("OK", "CONFIG", "SET", "requirepass", "new-secret")
	plain.restore("user default was not restored", dir, "--replace", "--yes", "--users", "--pass", "new-secret")
	plain.expect("OK", "AUTH", "zed", "zed-secret")
	plain.expect("OK", "AUTH", "new-secret")
}

// A forged archive must not be able to set a password or redirect the backups through --settings.
func TestRestoreAppliesOnlyArchivableSettings(t *testing.T) {
	node, dir := newTestNode(t, 1, nil), t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.CopyFS(dir, os.DirFS(archiveV1)))
	forged := archive.New(objectstore.NewDir(dir))
	m, err := forged.Latest(t.Context())
	must(err)
	state, err := forged.State(t.Context(), m)
	must(err)
	state.Settings = map[string][]byte{
		"requirepass": []byte("x"), "BACKUP-URL": []byte(t.TempDir()), "min-slaves-to-write": []byte("9"),
		"from-a-later-release": nil, "timeout": []byte("500"),
	}
	m.State, err = forged.WriteState(t.Context(), m.Number, state)
	must(err)
	must(os.Remove(filepath.Join(dir, archive.ManifestName(m.Number))))
	must(forged.CreateManifest(t.Context(), m))

	node.restore("Restored 1 setting", dir, "--settings")
	node.expect("requirepass  backup-url  min-replicas-to-write 0 timeout 500",
		"CONFIG", "GET", "requirepass", "backup-url", "min-replicas-to-write", "timeout")
}
