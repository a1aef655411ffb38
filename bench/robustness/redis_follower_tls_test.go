package robustness

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestMoveBackToRedis runs the documented commands against a node that requires TLS and a password.
func TestMoveBackToRedis(t *testing.T) {
	t.Parallel()
	server, dir, port := startRedis(t).Addr, t.TempDir(), fmt.Sprint(freePorts(t, 1)[0])
	if p := launch(t, nil, "cert", "127.0.0.1", "--out", dir); p.exitCode(t) != 0 {
		t.Fatal(p.stderr.String())
	}
	launch(t, nil, "--port", port, "--tls-dir", filepath.Join(dir, "127.0.0.1"), "--requirepass", "PASSWORD").addr(t)
	page, err := os.ReadFile("../../docs/operating/migration.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## Move back to Redis")
	section = strings.NewReplacer("\\\n", "", "/etc/redis/troupe", filepath.Join(dir, "client"),
		"node1.example.com 6379", "127.0.0.1 "+port).Replace(section)
	for _, command := range regexp.MustCompile(`redis-cli -h \S+ (.*)`).FindAllStringSubmatch(section, -1) {
		runLines(t, server, command[1])
	}
	awaitField(t, server, "master_link_status", "up")
}
