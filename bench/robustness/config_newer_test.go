package robustness

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/resp/client"
)

var newerServers = map[string]func(testing.TB, ...string) *target.Server{
	"Redis 8.8":  target.StartRedis8,
	"Valkey 9.1": target.StartValkey,
}

// toTroupeNames converts a newer server's directive name to the name that Troupe uses in CONFIG GET and in its output.
var toTroupeNames = strings.NewReplacer(
	"primary", "master", "slave-lazy", "replica-lazy", "aof-rewrite-cpu", "aof_rewrite_cpu", "-cpulist", "_cpulist",
	"commandlog-execution-", "slowlog-log-", "commandlog-slow-execution-", "slowlog-", "availability-zone", "zone")

// TestEveryDirectiveOfNewerServers writes every setting of a live server to a file. A node must start from that file,
// and must either apply each directive or report it in its output.
func TestEveryDirectiveOfNewerServers(t *testing.T) {
	t.Parallel()
	// These settings are specific to the live server's process, or have a value that cannot be written in a config
	// file.
	omitted := []string{"port", "dir", "bind", "replicaof", "slaveof", "rdma-bind", "loglevel", "io-threads"}
	for name, start := range newerServers {
		t.Run(name, func(t *testing.T) {
			redisConfig := configOf(t, dial(t, start(t).Addr))
			maps.DeleteFunc(redisConfig, func(name, value string) bool {
				return value != "" && unsafeValues[name] == value
			})
			var text strings.Builder
			for name, value := range redisConfig {
				if !strings.Contains(value, " ") || name == "proc-title-template" {
					value = strconv.Quote(value)
				}
				if !slices.Contains(omitted, name) {
					fmt.Fprintln(&text, name, value)
				}
			}
			path := writeFile(t, t.TempDir(), "server.conf", text.String())
			p := launch(t, configFileEnv, path, "--port", "0")
			troupeConfig := configOf(t, dial(t, p.addr(t)))
			for name, value := range redisConfig {
				ourName := toTroupeNames.Replace(name)
				ourValue, known := troupeConfig[ourName]
				reported := strings.Contains(p.stdout.String(), ": "+ourName+" ")
				if !(known && ourValue == value) && !reported && !slices.Contains(omitted, name) {
					t.Errorf("%s %q is neither applied nor reported; the node's value is %q", name, value, ourValue)
				}
			}
		})
	}
}

// TestStockConfigOfRedis8 starts a node from the redis.conf that is installed with Redis 8.8, and compares its
// settings with those of Redis.
func TestStockConfigOfRedis8(t *testing.T) {
	t.Parallel()
	target.StartRedis8(t).Kill() // This skips the test if the server is not installed.
	path := filepath.Join(filepath.Dir(os.Getenv(target.Redis8Env)), "..", "etc", "redis.conf")
	dir := t.TempDir()
	p := launch(t, configFileEnv, path, "--port", "0", "--dir", dir, "--pidfile", "pid", "--logfile", "",
		"--daemonize", "no", "--bind", "127.0.0.1")
	troupeConfig := configOf(t, dial(t, p.addr(t)))
	redis := target.StartRedis8(t, writeFile(t, dir, "redis.conf", withoutSystemPaths(readFileOrEmpty(path))))
	expectAppliedOrReported(t, path, p.stdout.String(), troupeConfig, configOf(t, dial(t, redis.Addr)), "port", "dir",
		"logfile", "pidfile", "daemonize", "bind")
}

// TestACLFileOfNewerServers loads an ACL file saved by a live server, with rules for commands that Troupe does not
// support.
func TestACLFileOfNewerServers(t *testing.T) {
	t.Parallel()
	for name, start := range newerServers {
		t.Run(name, func(t *testing.T) {
			path := writeFile(t, t.TempDir(), "users.acl", "")
			source := dial(t, start(t, "--aclfile", path).Addr)
			do(t, source, "ACL", "SETUSER", "app", "on", ">pw", "~app:*", "+@all", "-hexpire", "-del",
				"(~other +get +httl)")
			all, err := source.Do(waitTimeout, "COMMAND", "LIST")
			if err != nil {
				t.Fatal(err)
			}
			for _, command := range all.Elems {
				do(t, source, "ACL", "SETUSER", "everything", "+"+string(command.Text))
			}
			do(t, source, "ACL", "SAVE")
			// A server with the modules of Redis 8 writes rules like these.
			writeFile(t, filepath.Dir(path), "users.acl",
				readFileOrEmpty(path)+"user modules on nopass +@all -@search -json.set -_ft.debug\n")

			p := launch(t, nil, "--port", "0", "--aclfile", path)
			c := dial(t, p.addr(t))
			expectRulesForAllCommands(t, c, "everything", all)
			for _, step := range [][2]string{
				{"AUTH app pw", "+OK"}, {"SET app:1 v", "+OK"}, {"DEL app:1", "NOPERM"},
				{"HEXPIRE app:2 10 FIELDS 1 f", "NOPERM"}, {"HTTL other FIELDS 1 f", "-2"},
				{"EXISTS other", "NOPERM"}, {"SET other v", "NOPERM"},
			} {
				if got := do(t, c, strings.Fields(step[0])...); !strings.Contains(got, step[1]) {
					t.Errorf("%s: got %s, want %s", step[0], got, step[1])
				}
			}
			if got := do(t, c, "GET", "other"); strings.Contains(got, "NOPERM") {
				t.Errorf("the selector was lost: %s", got)
			}
			eventually(t, "the warning", func() bool { return strings.Contains(p.stderr.String(), "-_ft.debug") })
		})
	}
}

// expectRulesForAllCommands checks that the user has kept its rule for each of the listed commands that Troupe has.
func expectRulesForAllCommands(t *testing.T, c *client.Conn, user string, commands client.Value) {
	t.Helper()
	known, err := c.Do(waitTimeout, "COMMAND", "LIST")
	if err != nil {
		t.Fatal(err)
	}
	description, err := c.Do(waitTimeout, "ACL", "GETUSER", user)
	if err != nil {
		t.Fatal(err)
	}
	const commandRules = 5 // the index of the value of the field "commands"
	rules := strings.Fields(string(description.Elems[commandRules].Text))
	for _, command := range commands.Elems {
		name := strings.ToLower(string(command.Text))
		parent, _, _ := strings.Cut(name, "|")
		if slices.ContainsFunc(known.Elems, func(v client.Value) bool { return bytes.Equal(v.Text, command.Text) }) &&
			!slices.Contains(rules, "+"+name) && !slices.Contains(rules, "+"+parent) {
			t.Errorf("the rule for %s was skipped", command.Text)
		}
	}
}

// TestUnsafeRulesPreventStartup checks that a node refuses to start if ignoring a directive would give a client more
// access than intended.
func TestUnsafeRulesPreventStartup(t *testing.T) {
	t.Parallel()
	for line, wantText := range map[string]string{
		"user app on +@all db=1,2":   "some databases is not supported",
		"user app on +@all resetdbs": "some databases is not supported",
		"user app on +@all -flushal": "Unknown command",
		"unixsocketgroup web":        "the socket belongs to",
	} {
		p := launch(t, nil, writeFile(t, t.TempDir(), "a.conf", "port 0\n"+line))
		if code := p.exitCode(t); code != 1 || !strings.Contains(p.stderr.String(), wantText) {
			t.Errorf("%s: exit code %d, %s", line, code, p.stderr.String())
		}
	}
}
