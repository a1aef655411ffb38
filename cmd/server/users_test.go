package server_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	resp "github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/slot"
)

// textClient is a connection whose replies are compared as text.
type textClient struct {
	*resp.Conn
	t *testing.T
}

// dialAs connects to a node, and authenticates if AUTH arguments are given.
func dialAs(t *testing.T, node *server.Node, auth ...string) textClient {
	t.Helper()
	c, err := resp.Dial(node.Addr().String(), longTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	v := textClient{c, t}
	if len(auth) > 0 {
		v.expect("AUTH "+strings.Join(auth, " "), "OK")
	}
	return v
}

func flatten(v resp.Value) string {
	parts := []string{string(v.Text)}
	for _, e := range v.Elems {
		parts = append(parts, flatten(e))
	}
	return strings.TrimSpace(strings.Join(parts, " "))
}

// expect sends an inline command, unless line is empty, and checks that the next reply contains want. A closed
// connection counts as the reply "closed".
func (c textClient) expect(line, want string) string {
	c.t.Helper()
	if line != "" {
		_ = c.SendRaw([]byte(line + "\r\n"))
	}
	began := time.Now()
	reply, err := c.Read(longTimeout)
	got := flatten(reply)
	if err != nil && time.Since(began) < longTimeout {
		got = "closed"
	}
	if !strings.Contains(got, want) {
		c.t.Errorf("%s: got %q, want %q", line, got, want)
	}
	return got
}

func aclFile(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestClusterWideUsers(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	configs := bootstrapConfigs(t, 3)
	for i := range configs {
		configs[i].Cluster.Expect = 2
		configs[i].Users.File = aclFile(t, "user default off\nuser admin on >a ~* &* +@all\nuser old on >o +@all\n")
	}
	nodes, _ := joinAll(t, configs[:2])
	t.Cleanup(nodes[0].Stop)
	t.Cleanup(nodes[1].Stop)
	admin := dialAs(t, nodes[0], "admin", "a")
	admin.expect("ACL DELUSER old", "1")
	admin.expect("ACL SETUSER app on >p ~app:* &news +@all", "OK")

	configs[2].Cluster.Expect = 0
	late, _ := joinAll(t, configs[2:])
	t.Cleanup(late[0].Stop)
	nodes = append(nodes, late[0])
	lateClient := dialAs(t, late[0]) // this node's aclfile is outdated
	lateClient.expect("GET app:1", "NOAUTH")
	lateClient.expect("AUTH old o", "WRONGPASS")
	lateClient.expect("AUTH app p", "OK")

	for i := range 10 { // a change is in effect on all nodes once it is acknowledged
		admin.expect("ACL SETUSER app "+[]string{"-echo", "+echo"}[i%2], "OK")
		lateClient.expect("ECHO allowed", []string{"NOPERM", "allowed"}[i%2])
	}
	checkConcurrentACLChanges(t, nodes)
	checkScriptACLs(t, nodes)

	admin.expect("ACL SAVE", "OK")
	if text, _ := os.ReadFile(configs[2].Users.File); !strings.Contains(string(text), "user app on ") ||
		strings.Contains(string(text), "user old") {
		t.Errorf("another node's file after ACL SAVE:\n%s", text)
	}
	subscriber, blocked := dialAs(t, nodes[1], "app", "p"), dialAs(t, nodes[1], "app", "p")
	subscriber.expect("SUBSCRIBE news", "subscribe")
	blocked.expect("PING\r\nBLPOP app:list 0", "PONG")
	admin.expect("ACL SETUSER app resetchannels", "OK")
	subscriber.expect("", "closed")
	lateClient.expect("ACL DELUSER app", "1")
	lateClient.expect("", "closed")
	blocked.expect("", "closed")
	admin.expect("ACL LOAD", "OK")
	dialAs(t, nodes[2], "app", "p")
}

// checkConcurrentACLChanges verifies that no update is lost when all nodes change the same user concurrently.
func checkConcurrentACLChanges(t *testing.T, nodes []*server.Node) {
	var wg sync.WaitGroup
	for n, node := range nodes {
		c := dialAs(t, node, "admin", "a")
		wg.Go(func() {
			for i := range 5 {
				c.expect(fmt.Sprintf("ACL SETUSER many (~key%d%d)", n, i), "OK")
			}
		})
	}
	wg.Wait()
	if got := dialAs(t, nodes[0], "admin", "a").expect("ACL GETUSER many", ""); strings.Count(got,
		"~key") != 5*len(nodes) {
		t.Errorf("got %s", got)
	}
}

// checkScriptACLs verifies that a script is subject to its user's rules whether it runs on the client's node, on
// another node or across several nodes. Each script must run once, and each denial must be logged once.
func checkScriptACLs(t *testing.T, nodes []*server.Node) {
	admin := dialAs(t, nodes[0], "admin", "a")
	admin.expect("ACL LOG RESET", "OK")
	const steal = `EVAL "redis.call('incr', KEYS[1]) return redis.call('get', '{' .. KEYS[1] .. '}')"`
	admin.expect(`FUNCTION LOAD "#!lua name=l\nredis.register_function('steal', function(k) return redis.call('get', `+
		`'{' .. k[1] .. '}') end)"`, "l")
	var wg sync.WaitGroup
	for i := range 12 {
		c := dialAs(t, nodes[i%2], "app", "p")
		wg.Go(func() {
			key := fmt.Sprint("app:", i)
			c.expect(steal+" 1 "+key, "No permissions to access a key")
			c.expect(steal+" 3 "+key+" app:x app:y", "No permissions to access a key")
			c.expect("MULTI\r\n"+steal+" 1 "+key+"\r\nEXEC", "OK")
			c.expect("", "QUEUED")
			c.expect("", "No permissions to access a key")
			c.expect("GET "+key, "3")
			c.expect("FCALL steal 1 "+key, "No permissions to access a key")
			c.expect(`EVAL "return tostring(redis.acl_check_cmd('get', 'other'))" 1 `+key, "false")
			c.expect("SORT "+key+"l GET {"+key+"l}*", "insufficient ACL")
		})
	}
	wg.Wait()
	if got := admin.expect("ACL LOG 100", "user=app"); strings.Count(got, "count 4 reason key context lua") != 12 {
		t.Errorf("got %s", got)
	}
}

func standaloneConfig() server.Config {
	cfg := server.DefaultConfig()
	cfg.Port, cfg.Loops, cfg.Logger = 0, 1, slog.New(slog.DiscardHandler)
	return cfg
}

func startStandalone(t *testing.T, cfg server.Config) *server.Node {
	t.Helper()
	node, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Stop)
	return node
}

// TestUsersSurviveRestart verifies that users persist in the on-disk catalog. As in Redis, a single node's configured
// users take precedence over them.
func TestUsersSurviveRestart(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	cfg := bootstrapConfigs(t, 1)[0]
	cfg.Cluster.Dir = t.TempDir()
	for _, run := range []struct {
		users      []string
		line, want string
	}{
		{nil, "ACL SETUSER kept", "OK"},
		{nil, "ACL USERS", "default kept"},
		{[]string{"given on"}, "ACL USERS", "default given"},
	} {
		cfg.Users.Lines = run.users
		nodes, _ := joinAll(t, []server.Config{cfg})
		dialAs(t, nodes[0]).expect(run.line, run.want)
		nodes[0].Stop()
	}
}

func TestACLFile(t *testing.T) {
	t.Parallel()
	cfg := standaloneConfig()
	cfg.RequirePass, cfg.Users.File = "secret", aclFile(t, "user a on\nuser b hunter2\nuser a off")
	if _, err := server.Start(cfg); err == nil ||
		!strings.HasSuffix(err.Error(), "users.acl:2: Syntax error. WARNING: Duplicate user 'a' found on line 3.") {
		t.Errorf("got %v", err)
	}
	cfg.Users.File = aclFile(t, "# a comment\nuser a on %R~* %W~* ~x (+get ~y)\r\n")
	c := dialAs(t, startStandalone(t, cfg))
	c.expect("PING", "NOAUTH") // a file without the default user does not disable authentication
	c.expect("AUTH secret", "OK")
	before := c.expect("ACL LIST",
		"user a on sanitize-payload %RW~* ~x resetchannels -@all (~y resetchannels -@all +get)")
	c.expect("ACL SAVE", "OK")
	c.expect(`ACL SETUSER odd "(~a) +get)"`, "OK")
	c.expect("ACL SAVE", "would not be loadable")
	c.expect("ACL LOAD", "OK")
	c.expect("ACL LIST", before)
}

// TestExecChecksKeysAgain checks that a user who loses access to a key cannot use it through a command that is already
// queued. Redis 8.8 allows that, so there is no differential case.
func TestExecChecksKeysAgain(t *testing.T) {
	t.Parallel()
	cfg := standaloneConfig()
	cfg.Users.Lines = []string{"app on nopass +@all ~k"}
	node := startStandalone(t, cfg)
	admin, c := dialAs(t, node, "default", "x"), dialAs(t, node, "app", "x")
	c.expect("MULTI", "OK")
	c.expect("SET k v", "QUEUED")
	admin.expect("ACL SETUSER app resetkeys", "OK")
	c.expect("EXEC", "no permission to touch the specified keys")
	admin.expect("EXISTS k", "0")
}

// TestACLChecksAllKeys covers commands that redis-server 7.0.15 allows because its key specs miss a key.
func TestACLChecksAllKeys(t *testing.T) {
	t.Parallel()
	cfg := standaloneConfig()
	cfg.Users.Lines = []string{"app on nopass +@all ~[gs]*"}
	c := dialAs(t, startStandalone(t, cfg), "app", "x")
	for _, line := range []string{
		"GEORADIUS g 0 0 1 km STORE s STORE other",
		"GEORADIUSBYMEMBER g m 1 km STOREDIST s STOREDIST other",
		"SORT s STORE get STORE other",
		"XREADGROUP COUNT 1 GROUP g streams streams other >",
		"PFMERGE other",
	} {
		c.expect(line, "NOPERM")
	}
	c.expect("CONFIG SET slowlog-log-slower-than 0", "OK")
	c.expect("ACL SETUSER u >hunter2", "OK")
	c.expect("SLOWLOG GET 1", "ACL SETUSER (redacted) (redacted)")
}

// TestImportIsAWrite covers a user of a Redis ACL file, whose rules cannot have named the commands of Troupe.
func TestImportIsAWrite(t *testing.T) {
	t.Parallel()
	cfg := standaloneConfig()
	cfg.Users.Lines = []string{"reader on nopass ~* +@all -@write -replicaof -slaveof"}
	dialAs(t, startStandalone(t, cfg), "reader", "x").expect("TROUPE IMPORT STATUS", "NOPERM")
}

func TestPasswordGuessingIsLimited(t *testing.T) {
	t.Parallel()
	cfg := standaloneConfig()
	cfg.RequirePass, cfg.Settings = "secret", map[string]string{"auth-max-failures": "3"}
	node := startStandalone(t, cfg)
	for range 5 {
		dialAs(t, node).expect("AUTH old", "WRONGPASS")
	}
	admin := dialAs(t, node, "secret")
	dialAs(t, node).expect("AUTH a", "WRONGPASS")
	dialAs(t, node).expect("HELLO 3 AUTH default b", "WRONGPASS")
	dialAs(t, node).expect("AUTH secret", "too many wrong passwords")
	admin.expect("CONFIG SET auth-max-failures 0", "OK")
	dialAs(t, node, "secret")
}

// TestConsoleUsers verifies that a console user sees only the keys that its ACL allows, including among hot keys and
// slow commands.
func TestConsoleUsers(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	node, base := startWithConsole(t, "secret")
	admin := dialAs(t, node, "secret")
	admin.expect("ACL SETUSER one on >p ~shop:* +@all", "OK")
	admin.expect("CONFIG SET slowlog-log-slower-than 0", "OK")
	var login struct{ Token string }
	if _, text := fetch(t, "POST", base+"/login", `{"user":"one","password":"p"}`); json.Unmarshal([]byte(text),
		&login) != nil {
		t.Fatal(text)
	}
	request := func(path, line string) (int, string) {
		method := map[bool]string{true: "GET", false: "POST"}[line == ""]
		return fetch(t, method, base+path, fmt.Sprintf(`{"line":%q}`, line), "Authorization", "Bearer "+login.Token)
	}
	for _, c := range [][2]string{
		{"/view"}, {"/key-patterns"}, {"/run", "SLOWLOG GET"}, {"/run", "KEYS *"}, {"/run", "SCAN 0 COUNT 100000"},
	} {
		for text, end := "", time.Now().Add(longTimeout); !strings.Contains(text, "shop:"); {
			for i := range 200 {
				admin.expect([]string{"SET bank:1 x", "SET shop:1 x"}[i%2], "OK")
			}
			if _, text = request(c[0], c[1]); strings.Contains(text, "bank") || time.Now().After(end) {
				t.Fatalf("%s: %s", c, text)
			}
		}
	}
	if _, text := request("/run", "GET bank:1"); !strings.Contains(text, "NOPERM") {
		t.Error(text)
	}
	for _, c := range []struct {
		rules, path string
		want        int
	}{
		{"", "/log", http.StatusForbidden},
		{"allkeys", "/log", http.StatusOK},
		{"-info", "/view", http.StatusUnauthorized},
		{"+info off", "/view", http.StatusUnauthorized},
		{"on resetpass >q", "/view", http.StatusUnauthorized},
	} {
		admin.expect("ACL SETUSER one "+c.rules, "OK")
		if code, text := request(c.path, ""); code != c.want {
			t.Errorf("%s after %q: %d %s", c.path, c.rules, code, text)
		}
	}
}

// TestConsoleHidesForeignKeys verifies that a console user cannot see keys outside its ACL. It uses commands that can
// reveal a key without taking it as an argument.
func TestConsoleHidesForeignKeys(t *testing.T) {
	t.Parallel()
	node, base := startWithConsole(t, "secret")
	admin := dialAs(t, node, "secret")
	admin.expect("ACL SETUSER one on >p ~shop:* +@all (~* +strlen)", "OK")
	admin.expect("ACL SETUSER other on >p ~bank:1 +@all", "OK")
	admin.expect("CONFIG SET slowlog-log-slower-than 0", "OK")
	admin.expect("SET bank:1 x", "OK")
	admin.expect("EVAL return(ARGV[1]) 1 shop:1 bank:1", "bank:1")
	admin.expect("SORT shop:1 BY bank:* STORE shop:2", "0")
	var login struct{ Token string }
	if _, text := fetch(t, "POST", base+"/login", `{"user":"one","password":"p"}`); json.Unmarshal([]byte(text),
		&login) != nil {
		t.Fatal(text)
	}
	for _, line := range []string{
		"RANDOMKEY", "SLOWLOG GET 100", fmt.Sprint("CLUSTER GETKEYSINSLOT ", slot.Of([]byte("bank:1")), " 10"),
		`EVAL "return redis.call('KEYS', '*')" 0`, `EVAL_RO "return redis.call('RANDOMKEY')" 1 shop:1`,
		"ACL LIST", "ACL GETUSER other", "ACL LOG", "TROUPE STATS 1 0 PATTERNS", "HOTKEYS GET", "CLIENT LIST",
	} {
		body := fmt.Sprintf(`{"line":%q,"unlocked":true}`, line)
		if _, text := fetch(t, "POST", base+"/run", body, "Authorization",
			"Bearer "+login.Token); strings.Contains(text,
			"bank") {
			t.Errorf("%s: %s", line, text)
		}
	}
}
