package commands_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/admin/metrics"
)

func TestRetainedStringsHaveLengthLimits(t *testing.T) {
	t.Parallel()
	c := dial(t, startNode(t))
	for command, limit := range map[string]int{
		"CLIENT SETNAME":          1024,
		"HELLO 2 SETNAME":         1024,
		"CLIENT SETINFO lib-name": 1024,
		"CLIENT SETINFO lib-ver":  1024,
		"ACL SETUSER":             1024,
		"CONFIG SET masteruser":   64 << 10,
	} {
		if got := c.do(command + " " + strings.Repeat("x", limit)); got[0] == '-' {
			t.Errorf("%s with %d bytes: %s", command, limit, got)
		}
		if got := c.do(command + " " + strings.Repeat("x", limit+1)); !strings.Contains(got, "be longer than") {
			t.Errorf("%s with %d bytes: %s", command, limit+1, got)
		}
	}
	c.sendArgs("CONFIG", "SET", "latency-tracking-info-percentiles", strings.Repeat("50 ", 101))
	if got := c.read(); !strings.Contains(got, "at most 100 percentiles") {
		t.Errorf("101 percentiles: %s", got)
	}
}

func TestACLFileRefusesLongUserName(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c := dial(t, startNode(t, func(cfg *server.Config) { cfg.Settings = map[string]string{"aclfile": file} }))
	if err := os.WriteFile(file, []byte("user "+strings.Repeat("x", 1025)+" on\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.match("ACL LOAD", "be longer than 1024 bytes")
}

func TestErrorCodesAreShortAndOnlyWellFormedOnesAreExported(t *testing.T) {
	t.Parallel()
	g := startNode(t)
	c := dial(t, g)
	for _, text := range []string{strings.Repeat("X", 31) + " y", "alice@example.com is unknown", "MY_CODE y"} {
		c.sendArgs("EVAL_RO", "return {err=ARGV[1]}", "0", text)
		c.read()
	}
	const want = `"# Errorstats\r\nerrorstat_ERR:count=1\r\nerrorstat_MY_CODE:count=1\r\n` +
		`errorstat_alice@example.com:count=1\r\n"`
	c.expect("INFO errorstats", want)

	w := httptest.NewRecorder()
	metrics.Handler(g.Server, func() []health.Finding { return nil }).
		ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if text := w.Body.String(); strings.Contains(text, "alice") || !strings.Contains(text, `{err="MY_CODE"} 1`) {
		t.Errorf("want MY_CODE and no application data in the metrics:\n%s", text)
	}
}

func TestMonitorShortensLargeCommands(t *testing.T) {
	t.Parallel()
	g := startNode(t)
	c, monitor := dial(t, g), dial(t, g)
	monitor.expect("MONITOR", "+OK")
	c.sendArgs("MSET", "a", strings.Repeat("x", 2<<20), "b", "c")
	c.read()
	if got := monitor.read(); len(got) > 1<<20+200 || !strings.HasSuffix(got, `more bytes)" "... (2 more arguments)"`) {
		t.Errorf("the line has %d bytes and ends with %s", len(got), got[max(0, len(got)-60):])
	}

	// Empty arguments count toward the memory that a script may keep for MONITOR.
	c.sendArgs("EVAL", `local t = {} for i = 1, 5000 do t[i] = "" end
		for i = 1, 150 do redis.call("hmget", KEYS[1], unpack(t)) end`, "1", "h")
	c.read()
	var last string
	for range 1 + 150 {
		last = monitor.read()
	}
	if !strings.HasSuffix(last, `lua] "hmget"`) {
		t.Errorf("the script kept all arguments of its last call: %d bytes", len(last))
	}
}

func TestDebugLogShortensItsMessage(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(file, nil)))
	dial(t, startNode(t)).expect("DEBUG LOG "+strings.Repeat("x", 100_000), "+OK")
	if text, err := os.ReadFile(file.Name()); err != nil || len(text) < 1024 || len(text) > 10_000 {
		t.Errorf("the log has %d bytes (error: %v)", len(text), err)
	}
}
