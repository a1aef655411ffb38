package server_test

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/shard/command"
)

// startWithConsole starts a node with a console and returns the console's base URL.
func startWithConsole(t *testing.T, pass string) (node *server.Node, base string) {
	cfg := server.DefaultConfig()
	cfg.Port, cfg.Loops, cfg.RequirePass, cfg.Logger = 0, 1, pass, slog.New(slog.DiscardHandler)
	cfg.Console.Port = 9121
	node, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Stop)
	return node, "http://" + node.ConsoleAddr().String()
}

// fetch sends an HTTP request and returns the response's status code and body.
func fetch(t *testing.T, method, url, body string, headers ...string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
		if headers[i] == "Host" {
			r.Host = headers[i+1]
		}
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

// TestConsoleCommands verifies that the console allows reads, and allows writes only after it is unlocked.
func TestConsoleCommands(t *testing.T) {
	t.Parallel()
	_, base := startWithConsole(t, "")
	for _, c := range []struct{ body, want string }{
		{`{"line":"SET a 1"}`, `"locked":true`},
		{`{"line":"EVAL \"return redis.call('set','a',1)\" 0"}`, `"locked":true`},
		{`{"line":"SHUTDOWN"}`, `"locked":true`},
		{`{"line":"PUBLISH a b"}`, `"locked":true`},
		{`{"line":"GET a"}`, `"text":"(nil)"`},
		{`{"line":"set \"a b\" 'c\\'d'","unlocked":true}`, `"value":"OK"`},
		{`{"args":["get","a b"]}`, `"value":"c'd"`},
		{`{"line":"*1"}`, `unknown command`},
		{`{"line":"get \"a"}`, `quotes`},
		{`{"line":"nonsense"}`, `unknown command`},
		{`{"line":"config get maxclients"}`, `1) \"maxclients\"`},
		{`{"line":"BLPOP l 0","unlocked":true}`, `redis-cli`},
		{`{"line":"SUBSCRIBE c","unlocked":true}`, `redis-cli`},
		{`{"line":"FLUSHALL","unlocked":true}`, `deletes 1 key`},
		{`{"line":"FLUSHALL troupe","unlocked":true}`, `"value":"OK"`},
		{`{"line":"DBSIZE"}`, `"value":0`},
	} {
		if _, got := fetch(t, "POST", base+"/run", c.body); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.body, got, c.want)
		}
	}
}

// TestConsoleDatabases verifies that SELECT reports the new database to the page, and that the confirmation of a flush
// names and counts what would be deleted.
func TestConsoleDatabases(t *testing.T) {
	t.Parallel()
	_, base := startWithConsole(t, "")
	for _, c := range []struct{ body, want string }{
		{`{"line":"SELECT"}`, `wrong number of arguments`},
		{`{"line":"SELECT 3"}`, `"selected":3`},
		{`{"line":"SELECT 0","db":3}`, `"selected":0`},
		{`{"line":"SELECT 16","db":3}`, `"failed":true,"locked":false}`},
		{`{"line":"SET a 1","unlocked":true}`, `"value":"OK"`},
		{`{"line":"MSET a 1 b 2","db":3,"unlocked":true}`, `"value":"OK"`},
		{`{"line":"FLUSHDB","db":3,"unlocked":true}`, `deletes 2 keys in database 3.`},
		{`{"line":"FLUSHALL","db":3,"unlocked":true}`, `deletes 3 keys in all databases.`},
		{`{"line":"FLUSHDB troupe","db":3,"unlocked":true}`, `"value":"OK"`},
		{`{"line":"DBSIZE"}`, `"value":1`},
	} {
		if _, got := fetch(t, "POST", base+"/run", c.body); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.body, got, c.want)
		}
	}
}

// TestConsoleRefusesConnectionState verifies that the console refuses the commands whose effect would end with the
// connection that runs them. A new connection or transaction command must either be refused or be listed here.
func TestConsoleRefusesConnectionState(t *testing.T) {
	t.Parallel()
	node, base := startWithConsole(t, "")
	allowed := strings.Fields(`select ping echo wait waitaof command command|count command|docs command|getkeys
		command|getkeysandflags command|help command|info command|list client|getname client|getredir client|help
		client|id client|info client|kill client|list client|pause client|trackinginfo client|unblock client|unpause`)
	others := strings.Fields(`monitor subscribe psubscribe ssubscribe sync psync replconf script|debug`)
	for _, info := range node.Server.Table.All() {
		if info.Flags&command.Internal != 0 || slices.Contains(allowed, info.FullName) ||
			info.Categories()&(command.CatConnection|command.CatTransaction) == 0 &&
				!slices.Contains(others, info.FullName) {
			continue
		}
		for _, unlocked := range []bool{false, true} {
			body := fmt.Sprintf(`{"line":%q,"unlocked":%t}`, shortestLine(info), unlocked)
			if _, got := fetch(t, "POST", base+"/run", body); !strings.Contains(got, "keeps no connection") {
				t.Errorf("%s: %s", body, got)
			}
		}
	}
}

// shortestLine returns a command line that has as many arguments as the command requires.
func shortestLine(info *command.Info) string {
	args := strings.Split(info.FullName, "|")
	for len(args) < int(max(info.Spec.Arity, -info.Spec.Arity)) {
		args = append(args, "1")
	}
	return strings.Join(args, " ")
}

// TestConsoleRefusesAllWrites verifies that a locked console runs no command that has the write flag.
func TestConsoleRefusesAllWrites(t *testing.T) {
	t.Parallel()
	node, base := startWithConsole(t, "")
	for _, info := range node.Server.Table.All() {
		if info.Flags&command.Write == 0 || info.Flags&command.Internal != 0 {
			continue
		}
		line := shortestLine(info)
		if _, got := fetch(t, "POST", base+"/run", `{"line":"`+line+`"}`); !strings.Contains(got,
			"the console is read-only") {
			t.Errorf("%s: %s", line, got)
		}
	}
}

// TestConsoleAccessControl verifies that the console shows no keys to anyone who could not connect as a client.
func TestConsoleAccessControl(t *testing.T) {
	t.Parallel()
	_, base := startWithConsole(t, "")
	if code, _ := fetch(t, "GET", base+"/view", "", "Host", "evil.example"); code != http.StatusForbidden {
		t.Errorf("request with a foreign Host header: got status %d, want 403", code)
	}
	if code, _ := fetch(t, "POST", base+"/run", `{"line":"dbsize"}`, "Origin", "http://evil.example", "Sec-Fetch-Site",
		"cross-site"); code != http.StatusForbidden {
		t.Errorf("cross-site command: got status %d, want 403", code)
	}
	_, base = startWithConsole(t, "secret")
	for _, path := range []string{"/view", "/live", "/history?step=1", "/log", "/commands"} {
		if code, _ := fetch(t, "GET", base+path, ""); code != http.StatusUnauthorized {
			t.Errorf("%s without a login: got status %d, want 401", path, code)
		}
	}
	for _, path := range []string{"/metrics", "/health", "/ready"} { // Prometheus and Kubernetes do not log in
		if code, text := fetch(t, "GET", base+path, ""); code != http.StatusOK {
			t.Errorf("%s: %d %s", path, code, text)
		}
	}
	if code, _ := fetch(t, "POST", base+"/login", `{"password":"wrong"}`); code != http.StatusForbidden {
		t.Errorf("wrong password: got status %d, want 403", code)
	}
	_, text := fetch(t, "POST", base+"/login", `{"password":"secret"}`)
	var login struct{ Token string }
	if err := json.Unmarshal([]byte(text), &login); err != nil || login.Token == "" {
		t.Fatalf("%v: %s", err, text)
	}
	if code, text := fetch(t, "GET", base+"/view", "", "Authorization", "Bearer "+login.Token); code != http.StatusOK ||
		!strings.Contains(text, "The cluster is ready and empty") {
		t.Errorf("logged in: %d %s", code, text)
	}
	if _, text := fetch(t, "POST", base+"/run", `{"line":"dbsize"}`, "Authorization",
		"Bearer "+login.Token); !strings.Contains(text, "(integer) 0") {
		t.Errorf("logged in: %s", text)
	}
	for i := 0; ; i++ {
		if code, _ := fetch(t, "POST", base+"/login",
			fmt.Sprintf(`{"password":"%d"}`, i)); code == http.StatusTooManyRequests {
			break
		} else if i > 100 {
			t.Fatal("login attempts are not rate limited")
		}
	}
}

// TestHotKeys verifies that the most frequently used key is reported as hot, at any position in a pipeline. A key whose
// commands are slow must be reported too.
func TestHotKeys(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	node, base := startWithConsole(t, "")
	c := dialRaw(t, node)
	c.send("RPUSH long" + strings.Repeat(" x", 4000))
	c.read("", ":4000 ", longTimeout)
	awaitHot := func(name string, send func(i int)) {
		want := `"hot_keys":[{"name":"` + name + `"`
		for end := time.Now().Add(longTimeout); ; {
			for i := range 300 {
				send(i)
			}
			if _, text := fetch(t, "GET", base+"/view", ""); strings.Contains(text, want) {
				return
			} else if time.Now().After(end) {
				t.Fatalf("%s is not reported as hot: %s", name, text)
			}
		}
	}
	awaitHot("often", func(i int) {
		c.send(fmt.Sprintf("GET first; GET often; GET k%d; GET often; GET j%d; GET often; GET i%d; GET often", i, i, i))
		c.read("", strings.Repeat("$-1 ", 8), longTimeout)
	})
	awaitHot("long", func(i int) {
		c.send(fmt.Sprintf("GET often; LINDEX long 2000; LPOS long y; GET k%d", i))
		c.read("", "$-1 $1 x $-1 $-1 ", longTimeout)
	})
}

// TestKeyPatterns verifies that one scan yields exact key counts for each name pattern.
func TestKeyPatterns(t *testing.T) {
	t.Parallel()
	node, base := startWithConsole(t, "")
	c := dialRaw(t, node)
	for i := range 1000 {
		c.send(fmt.Sprintf("SET user:%d 1; RPUSH queue:%d a", i, i))
		c.read("", "+OK :1 ", longTimeout)
	}
	want := `"patterns":[{"name":"queue:*","keys":1000,`
	for end := time.Now().Add(longTimeout); ; time.Sleep(time.Millisecond) {
		if _, text := fetch(t, "GET", base+"/key-patterns", ""); strings.Contains(text, want) &&
			strings.Contains(text, `{"name":"user:*","keys":1000,`) {
			return
		} else if time.Now().After(end) {
			t.Fatalf("got %s", text)
		}
	}
}

// TestConsoleSurvivesMissingArguments types each command that needs arguments without any.
func TestConsoleSurvivesMissingArguments(t *testing.T) {
	t.Parallel()
	node, base := startWithConsole(t, "")
	for _, info := range node.Server.Table.All() {
		words := strings.Split(info.FullName, "|")
		if max(info.Arity, -info.Arity) <= len(words) {
			continue
		}
		body := `{"unlocked":true,"line":"` + strings.Join(words, " ") + `"}`
		if code, text := fetch(t, "POST", base+"/run", body); !strings.Contains(text, `"failed":true`) {
			t.Errorf("%s: %d %s", words, code, text)
		}
	}
}

// TestConsoleHidesTypedSecrets verifies that neither the echo nor the reply has a password, however it is mistyped.
func TestConsoleHidesTypedSecrets(t *testing.T) {
	t.Parallel()
	_, base := startWithConsole(t, "")
	for _, line := range []string{
		"AUTH hunter2", "auth a b hunter2", "AUHT hunter2", "AUTHhunter2", "'AUTH hunter2'", "AUTH 'hunter2",
		"HELLO 3 AUTH a hunter2", "HELLO 3 AUHT a hunter2", "HELLO AUHT a hunter2", "MIGRATE h 1 k 0 1 AUHT hunter2",
		"CONFIG SET masterauth hunter2", "CONFIG STE requirepass hunter2", "ACL SETUSER a >hunter2",
		"TROUPE IMPORT START redis://:hunter2@127.0.0.1:1",
	} {
		code, got := fetch(t, "POST", base+"/run", `{"line":"`+line+`"}`)
		if code != http.StatusOK || strings.Contains(got, "hunt") {
			t.Errorf("%s: got %s", line, got)
		}
	}
	if _, got := fetch(t, "POST", base+"/run", `{"line":"get 'a b'"}`); !strings.Contains(got, `"echo":"get 'a b'"`) {
		t.Errorf("got %s", got)
	}
}

func TestConsoleSyntax(t *testing.T) {
	t.Parallel()
	_, base := startWithConsole(t, "")
	_, text := fetch(t, "GET", base+"/syntax", "")
	var all map[string]struct{ Arguments, Summary string }
	if err := json.Unmarshal([]byte(text), &all); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"EXPIRE": "key seconds [NX | XX | GT | LT]", "MSET": "key value [key value ...]", "CONFIG": "subcommand",
		"LINSERT": "key <BEFORE | AFTER> pivot element", "CONFIG GET": "parameter [parameter ...]",
	} {
		if got := all[name].Arguments; got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	for name, syntax := range all {
		if syntax.Summary == "" {
			t.Errorf("%s has no summary, so it may be internal", name)
		}
	}
}
