package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
)

func TestRedisCLIHabits(t *testing.T) {
	port := startTestNode(t, nil, func(c *server.Config) { c.RequirePass = "p@ss" })
	t.Setenv("TROUPE_PORT", "1")
	for line, want := range map[string]string{
		"cluster status -h 127.0.0.1 -p PORT -a p@ss --no-auth-warning": "ADDRESS",
		"-h 127.0.0.1 -p PORT -a p@ss cluster status":                   "ADDRESS",
		"cluster status --host 127.0.0.1:PORT -a p@ss":                  "ADDRESS",
		"cluster status -u redis://p%40ss@127.0.0.1:PORT":               "ADDRESS",
		"cluster status -u redis://default:p%40ss@127.0.0.1:PORT/0":     "ADDRESS",
		"cluster status -u redis://:p@ss/w#rd@127.0.0.1:PORT":           "percent-encoded",
		"cluster status -h 127.0.0.1:PORT -p 2":                         "disagree",
		"cluster status -h ::1":                                         "[::1]:1",
		"cluster status -h [::1]:2":                                     "[::1]:2",
		"import status -h 127.0.0.1:PORT":                               "requires a password",
		"bench -h 127.0.0.1:PORT":                                       "requires a password",
		"cluster status -h":                                             "Usage",
		"-h":                                                            "Common node flags",
		"-h 127.0.0.1":                                                  "does not connect",
		"dev -h 127.0.0.1":                                              "does not connect",
	} {
		expectOutput(t, want, "%s", strings.ReplaceAll(line, "PORT", port))
	}
	t.Setenv("REDISCLI_AUTH", "p@ss")
	expectOutput(t, "ADDRESS", "cluster status -p %s", port)
	expectOutput(t, "ADDRESS", "cluster status -p %s", startTestNode(t, nil))
}

// A long-running command, such as top, follows a rotation of the password in --pass-file.
func TestPassFileIsReadForEachConnection(t *testing.T) {
	port := startTestNode(t, nil, func(c *server.Config) { c.RequirePass = "old" })
	node, flags, file := &cli.NodeClient{}, &pflag.FlagSet{}, filepath.Join(t.TempDir(), "password")
	node.AddFlags(flags)
	if err := flags.Parse([]string{"-p", port, "--pass-file", file}); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TROUPE_PASS_FILE", file)
	for _, password := range []string{"old", "new"} {
		if err := os.WriteFile(file, []byte(password+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		expectOutput(t, "ADDRESS", "cluster status -p %s", port)
		expectOutput(t, "`troupe import switch --host 127.0.0.1 --port "+port+" --pass-file "+file+"`",
			"import swich -p %s", port)
		if _, err := node.Call("CONFIG", "SET", "requirepass", "new"); err != nil {
			t.Fatal(err)
		}
		node.Close()
	}
}
