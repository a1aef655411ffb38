package aclcmd_test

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
