package load

import (
	"io"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestHotKeysAreReportedAndDeleted(t *testing.T) {
	server := liveTarget(t)
	c := tinyConfig(server.Addr)
	c.Workloads, c.Peers, c.Requests = []string{"hot", "hot-watch", "SET"}, []string{PeerRedis}, 10
	out, _ := mustRun(t, c)
	for _, name := range hotKeyNames() {
		if rows := regexp.MustCompile(name+` +target .*\n +redis `).FindAllString(out, -1); len(rows) != 1 {
			t.Errorf("%d rows for %s in:\n%s", len(rows), name, out)
		}
	}
	if n, err := server.Keys(); n != 0 || err != nil {
		t.Errorf("%d keys are left (error %v)", n, err)
	}
}

func TestUnsupportedCombinations(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"ordinary clients":                func(c *Config) { c.Workloads, c.SlotAware = []string{"hot"}, true },
		"--rtt requires --target-cluster": func(c *Config) { c.RTT = time.Millisecond },
		"--placement requires":            func(c *Config) { c.Placement = "dense" },
		"--app requires --target-cluster": func(c *Config) { c.Apps = []string{"cat"} },
		"--encrypt requires":              func(c *Config) { c.Encrypt = EncryptAll },
		"expected none, servers or all":   func(c *Config) { c.Encrypt = "yes" },
		"--rtt 1s: must be":               func(c *Config) { c.RTT = time.Second },
	} {
		c := tinyConfig("127.0.0.1:1")
		change(&c)
		if err := Run(t.Context(), c, io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want %q", err, want)
		}
	}
}
