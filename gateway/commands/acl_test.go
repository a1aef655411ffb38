package commands_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

func TestACLFileRejectsLongUserName(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c := servertest.Dial(t,
		servertest.Start(t, func(cfg *server.Config) { cfg.Settings = map[string]string{"aclfile": file} }))
	if err := os.WriteFile(file, []byte("user "+strings.Repeat("x", 1025)+" on\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Match("ACL LOAD", "be longer than 1024 bytes")
}

// Redis never resets these counters, so there is no differential case.
func TestDenialsAreCounted(t *testing.T) {
	node := servertest.Start(t)
	admin, c := servertest.Dial(t, node), servertest.Dial(t, node)
	admin.Expect("ACL SETUSER u on nopass +get +publish", "+OK")
	for _, line := range []string{"AUTH nobody x", "AUTH u x", "SET k v", "SET k v", "GET k", "PUBLISH c m"} {
		c.Do(line)
	}
	admin.Match("INFO stats", `denied_auth:1\\r.*denied_cmd:2\\r.*denied_key:1\\r.*denied_channel:1\\r`)
}
