package robustness

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/node/config/conf"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// configFileEnv is the environment for a node that reads a config file. It clears the variables that the test harness
// sets and that would override the file. It also disables the console.
var configFileEnv = []string{"TROUPE_SAVE=", "TROUPE_IO_THREADS=", "TROUPE_CONSOLE_PORT=0"}

func writeFile(t *testing.T, dir, name, text string) (path string) {
	t.Helper()
	path = filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o640); err != nil {
		t.Fatal(err)
	}
	return path
}

func readFileOrEmpty(path string) string {
	text, _ := os.ReadFile(path) // a missing file reads as empty
	return string(text)
}

func configOf(t *testing.T, c *client.Conn) map[string]string {
	t.Helper()
	v, err := c.Do(waitTimeout, "CONFIG", "GET", "*")
	if err != nil || len(v.Elems) == 0 {
		t.Fatal(v.Format(), err)
	}
	all := map[string]string{}
	for pair := range slices.Chunk(v.Elems, 2) {
		all[string(pair[0].Text)] = string(pair[1].Text)
	}
	return all
}

// expectAppliedOrReported checks each directive in a config file. It must either have the same value in Troupe as in
// Redis, or be mentioned in the node's output.
func expectAppliedOrReported(
	t *testing.T, path, output string, troupeConfig, redisConfig map[string]string, except ...string,
) {
	t.Helper()
	directives, err := conf.Read(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range directives {
		if troupeConfig[d.Name] != redisConfig[d.Name] && !strings.Contains(output, d.Location()+": ") &&
			!slices.Contains(except, d.Name) {
			t.Errorf("%s: %s is %q, but %q in Redis", d.Location(), d.Name, troupeConfig[d.Name], redisConfig[d.Name])
		}
	}
}

// withoutSystemPaths disables the directives of a stock file that refer to the system's directories. Flags are not
// enough, because redis-server opens the log file named in its config before it reads them.
var withoutSystemPaths = strings.NewReplacer(
	"\ndir ", "\n#", "\nlogfile ", "\n#", "\npidfile ", "\n#", "\ndaemonize ", "\n#").Replace

// TestDebianConfig checks that Debian's unmodified redis.conf starts a node as a daemon. Flags keep the node away from
// the system's directories and ports.
func TestDebianConfig(t *testing.T) {
	t.Parallel()
	path := cmp.Or(os.Getenv("TROUPE_DEBIAN_CONF"), "/etc/redis/redis.conf")
	if readFileOrEmpty(path) == "" && os.Getenv("TROUPE_DEBIAN_CONF") == "" {
		t.Skip("set TROUPE_DEBIAN_CONF to a copy of Debian's redis.conf")
	}
	dir, port := t.TempDir(), strconv.Itoa(freePorts(t, 1)[0])
	args := []string{
		path, "--port", port, "--dir", dir, "--logfile", "node.log", "--pidfile", "pid", "--cluster", "debian" + port,
	}
	log, pidfile := filepath.Join(dir, "node.log"), filepath.Join(dir, "pid")
	if p := launch(t, configFileEnv, args...); p.exitCode(t) != 0 {
		t.Fatal(p.stdout.String(), p.stderr.String())
	}
	eventually(t, "the node to start", func() bool { return strings.Contains(readFileOrEmpty(log), "Stop:") })
	pid, err := strconv.Atoi(strings.TrimSpace(readFileOrEmpty(pidfile)))
	if err != nil {
		t.Fatal(err)
	}
	daemon, _ := os.FindProcess(pid) // FindProcess never fails on Unix
	defer func() { _ = daemon.Kill() }()
	if p := launch(t, configFileEnv, append(args, "--daemonize", "no")...); p.exitCode(t) != 1 ||
		readFileOrEmpty(pidfile) != fmt.Sprintln(pid) {
		t.Errorf("a second instance printed: %s", p.stderr.String())
	}
	local := withoutSystemPaths(readFileOrEmpty(path))
	redis, c := target.StartRedis8(t, writeFile(t, t.TempDir(), "redis.conf", local)), dial(t, "127.0.0.1:"+port)
	expectAppliedOrReported(t, path, readFileOrEmpty(log), configOf(t, c), configOf(t, dial(t, redis.Addr)), "port",
		"dir", "logfile", "pidfile", "daemonize")

	if err := cmp.Or(os.Remove(log), daemon.Signal(syscall.SIGHUP)); err != nil { // simulate logrotate
		t.Fatal(err)
	}
	do(t, c, "EVAL", "redis.log(redis.LOG_WARNING, 'rotated') redis.call('SET', 'k', 1)", "0")
	if err := daemon.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the node to exit", func() bool { return readFileOrEmpty(pidfile) == "" })
	if text := readFileOrEmpty(log); !strings.Contains(text, "rotated") || !strings.Contains(text, "Saved 1 key") {
		t.Errorf("unexpected log:\n%s", text)
	}
}

// unsafeValues holds the values with which a node refuses to start, because it does not give the promised protection.
var unsafeValues = map[string]string{
	"aof-timestamp-enabled": "yes", "replica-priority": "0", "slave-priority": "0",
	"cluster-replica-no-failover": "yes", "cluster-slave-no-failover": "yes",
}

// TestEveryDirective changes every parameter of a live redis-server and has it rewrite its config file. A node must
// interpret that file as Redis does. Then the node rewrites the file, and Redis must interpret it as the node does.
func TestEveryDirective(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeFile(t, dir, "1.more", "  client-output-buffer-limit pubsub 1mb 1k 5\nshutdown-on-sigint force nosave\n")
	writeFile(t, dir, "2.more",
		"dbfilename 'it\\'s.rdb'\nnotify-keyspace-events \"\\x45g$\"\nlatency-tracking-info-percentiles 1 2.50\n")
	path := writeFile(t, dir, "redis.conf",
		"# kept\nSAVE 900 1\r\nsave 30 \"7\"\nbind 127.0.0.1\nio-threads 2\nmaxmemory 1GB\ninclude "+dir+"/*.more\n")
	first := target.StartRedis8(t, path)
	c := dial(t, first.Addr)
	for name, value := range configOf(t, c) {
		other := map[string]string{"yes": "no", "no": "yes"}[value]
		if n, err := strconv.Atoi(value); err == nil {
			other = strconv.Itoa(cmp.Or(n, 10001) - 1)
		}
		if other != "" && !strings.HasPrefix(name, "tls-") && unsafeValues[name] != other &&
			!slices.Contains([]string{"port", "appendonly", "maxclients", "maxmemory-clients"}, name) {
			do(t, c, "CONFIG", "SET", name, other) // Redis rejects some of the values
		}
	}
	do(t, c, "CONFIG", "REWRITE")
	first.Kill()

	p := launch(t, configFileEnv, path, "--port", "0")
	c = dial(t, p.addr(t))
	troupeConfig, redisConfig := configOf(t, c), configOf(t, dial(t, target.StartRedis8(t, path).Addr))
	expectAppliedOrReported(t, path, p.stdout.String(), troupeConfig, redisConfig, "port")
	for name := range redisConfig {
		if _, ok := troupeConfig[name]; !ok {
			t.Errorf("CONFIG GET does not return %s", name)
		}
	}

	do(t, c, "ACL", "SETUSER", "app", "on", ">pw", "~a'b", "+get", "(~c +set)")
	do(t, c, "CONFIG", "SET", "save", "5000 6", "lua-time-limit", "77", "client-output-buffer-limit", "normal 1gb 0 0",
		"notify-keyspace-events", "")
	if got := do(t, c, "CONFIG", "REWRITE"); got != "+OK" || !strings.HasPrefix(readFileOrEmpty(path), "# kept\n") {
		t.Fatalf("%s\n%s", got, readFileOrEmpty(path))
	}
	troupeConfig, user := configOf(t, c), do(t, c, "ACL", "GETUSER", "app")
	if err := p.cmd.Process.Kill(); err != nil { // Free the data directory for the next node.
		t.Fatal(err)
	}
	<-p.done
	next := launch(t, configFileEnv, path, "--port", "0")
	for _, addr := range []string{next.addr(t), target.StartRedis8(t, path).Addr} {
		other := dial(t, addr)
		expectAppliedOrReported(t, path, next.stdout.String(), troupeConfig, configOf(t, other), "port")
		if got := do(t, other, "ACL", "GETUSER", "app"); got != user {
			t.Errorf("ACL GETUSER returned %s, want %s", got, user)
		}
	}
}

func TestBuiltInModulesAreNotLoaded(t *testing.T) {
	t.Parallel()
	p := launch(t, configFileEnv,
		writeFile(t, t.TempDir(), "a.conf", "port 0\nloadmodule /lib/rejson.so\nloadmodule redisbloom.so\n"+
			"loadmodule redistimeseries.so\nloadmodule redisearch.so"))
	p.addr(t)
	eventually(t, "the note", func() bool {
		return strings.Contains(p.stdout.String()+p.stderr.String(), "redisbloom.so is not loaded")
	})
}

func TestInvalidConfigPreventsStartup(t *testing.T) {
	t.Parallel()
	for line, wantText := range map[string]string{
		"loadmodule x.so":                                  "cannot load modules",
		"loadmodule redisbloom.so ERROR_RATE 0.1":          "bf-error-rate",
		"loadmodule redistimeseries.so RETENTION_POLICY 9": "ts-retention-policy",
		`rename-command FLUSHALL ""`:                       "-flushall",
		"requirepas secret":                                "did you mean requirepass?",
		"requirepass a # b":                                "expected one value",
		"databases 32":                                     "between 1 and 16",
		"maxmemory much":                                   "such as 2gb",
		"requirepass-file /dev/null":                       "is empty",
		"logfile /dev/null/log":                            "not a directory",
	} {
		expectStartupError(t, nil, []string{writeFile(t, t.TempDir(), "a.conf", "port 0\n"+line)}, "a.conf:2", wantText)
	}
	for name, value := range unsafeValues {
		expectStartupError(t, nil, []string{writeFile(t, t.TempDir(), "a.conf", "port 0\n"+name+" "+value)},
			"a.conf:2", "unsafe to ignore")
	}
}

// TestServiceSettings checks the precedence of config sources, reading a password from a file, JSON logging, and
// shutdown on a signal.
func TestServiceSettings(t *testing.T) {
	t.Parallel()
	dir, port := t.TempDir(), strconv.Itoa(freePorts(t, 1)[0])
	path := writeFile(t, dir, "a.conf",
		fmt.Sprintf("dir %s\nport %s\nlog-format json\nhz 50\nshutdown-on-sigint save\n"+
			"timeout 100\nslowlog-max-len 100\nlua-time-limit 100\nrequirepass-file %s\n", dir, port,
			writeFile(t, dir, "secret", "s3cret\n")))
	p := launch(t, []string{"TROUPE_SLOWLOG_MAX_LEN=200", "TROUPE_BUSY_REPLY_THRESHOLD=200"}, "node", path,
		"--lua-time-limit", "300")
	eventually(t, "the node to start", func() bool { return strings.Contains(p.stderr.String(), "Stop:") })
	c := dial(t, "127.0.0.1:"+port)
	do(t, c, "AUTH", "s3cret")
	settings := configOf(t, c)
	for name, want := range map[string]string{
		"timeout": "100", "slowlog-max-len": "200", "lua-time-limit": "300", "hz": "10", "requirepass": "s3cret",
	} {
		if got := settings[name]; got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	do(t, c, "CONFIG", "SET", "requirepass", "s3cret2")
	do(t, c, "CONFIG", "REWRITE")
	sendSignal(t, p, syscall.SIGINT)
	if p.exitCode(t) != 0 || readFileOrEmpty(filepath.Join(dir, "dump.rdb")) == "" {
		t.Error("the node did not save on SIGINT")
	}
	output := p.stdout.String() + p.stderr.String()
	for line := range strings.Lines(output) {
		if !json.Valid([]byte(line)) {
			t.Errorf("invalid JSON: %s", line)
		}
	}
	if all := output + readFileOrEmpty(path); strings.Contains(all, "s3cret") ||
		!strings.Contains(output, "a.conf:4: hz has no effect") {
		t.Errorf("unexpected log or config file:\n%s", all)
	}
}

// The configuration file that Valkey 8 ships has this directive.
func TestHideUserDataFromLog(t *testing.T) {
	t.Parallel()
	path := writeFile(t, t.TempDir(), "valkey.conf", "bind 127.0.0.1\nloglevel notice\nhide-user-data-from-log yes\n")
	p := launch(t, configFileEnv, path, "--port", "0")
	mustDoAt(t, p.addr(t), "ACL", "SETUSER", "canary", "~canary")
	mustDoAt(t, p.addr(t), "EVAL", "redis.log(redis.LOG_WARNING, KEYS[1])", "1", "canary")
	for _, line := range []string{"script log", "acl|setuser"} { // They can be written in either order.
		eventually(t, line, func() bool { return strings.Contains(p.stderr.String(), line) })
	}
	if log := p.stderr.String(); strings.Contains(log, "canary") {
		t.Error(log)
	}
}

func TestConfigWithReplicaofNoOne(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"replicaof no one\n", "replicaof 127.0.0.1 1\nslaveof NO ONE\n"} {
		n := startCluster(t, 1, writeFile(t, t.TempDir(), "redis.conf", text)).nodes[0]
		n.mustRun("SET a 1")
		if got := mustDoAt(t, n.addr(), "CONFIG", "GET", "replicaof").Elems[1].Text; len(got) > 0 {
			t.Errorf("%q: replicaof is %q", text, got)
		}
	}
}
