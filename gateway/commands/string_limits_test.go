package commands_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/admin/metrics"
)

func TestRetainedStringsHaveLengthLimits(t *testing.T) {
	t.Parallel()
	c := servertest.Dial(t, servertest.Start(t))
	for command, limit := range map[string]int{
		"CLIENT SETNAME":          1024,
		"HELLO 2 SETNAME":         1024,
		"CLIENT SETINFO lib-name": 1024,
		"CLIENT SETINFO lib-ver":  1024,
		"ACL SETUSER":             1024,
		"CONFIG SET masteruser":   64 << 10,
	} {
		if got := c.Do(command + " " + strings.Repeat("x", limit)); got[0] == '-' {
			t.Errorf("%s with %d bytes: %s", command, limit, got)
		}
		if got := c.Do(command + " " + strings.Repeat("x", limit+1)); !strings.Contains(got, "be longer than") {
			t.Errorf("%s with %d bytes: %s", command, limit+1, got)
		}
	}
	c.SendArgs("CONFIG", "SET", "latency-tracking-info-percentiles", strings.Repeat("50 ", 101))
	if got := c.Read(); !strings.Contains(got, "at most 100 percentiles") {
		t.Errorf("101 percentiles: %s", got)
	}
}

func TestErrorCodesInInfoAndMetrics(t *testing.T) {
	t.Parallel()
	node := servertest.Start(t)
	c := servertest.Dial(t, node)
	for _, text := range []string{strings.Repeat("X", 31) + " y", "alice@example.com is unknown", "MY_CODE y"} {
		c.SendArgs("EVAL_RO", "return {err=ARGV[1]}", "0", text)
		c.Read()
	}
	const want = `"# Errorstats\r\nerrorstat_ERR:count=1\r\nerrorstat_MY_CODE:count=1\r\n` +
		`errorstat_alice@example.com:count=1\r\n"`
	c.Expect("INFO errorstats", want)

	w := httptest.NewRecorder()
	metrics.NewRegistry(node.MetricSources(), func() []health.Finding { return nil }).Handler().
		ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if text := w.Body.String(); strings.Contains(text, "alice") || !strings.Contains(text, `{err="MY_CODE"} 1`) {
		t.Errorf("want MY_CODE and no application data in the metrics:\n%s", text)
	}
}

func TestMonitorTruncatesLargeCommands(t *testing.T) {
	t.Parallel()
	node := servertest.Start(t)
	c, monitor := servertest.Dial(t, node), servertest.Dial(t, node)
	monitor.Expect("MONITOR", "+OK")
	c.SendArgs("MSET", "a", strings.Repeat("x", 2<<20), "b", "c")
	c.Read()
	if got := monitor.Read(); len(got) > 1<<20+200 || !strings.HasSuffix(got, `more bytes)" "... (2 more arguments)"`) {
		t.Errorf("the line has %d bytes and ends with %s", len(got), got[max(0, len(got)-60):])
	}

	// The arguments buffered for MONITOR during a script are limited in size. Even empty arguments count toward that
	// limit.
	c.SendArgs("EVAL", `local t = {} for i = 1, 5000 do t[i] = "" end
		for i = 1, 150 do redis.call("hmget", KEYS[1], unpack(t)) end`, "1", "h")
	c.Read()
	var last string
	for range 1 + 150 {
		last = monitor.Read()
	}
	if !strings.HasSuffix(last, `lua] "hmget"`) {
		t.Errorf("the MONITOR line for the script's last call was not truncated: %d bytes", len(last))
	}
}
