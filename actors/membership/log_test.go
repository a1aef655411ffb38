package membership

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/serf/serf"
	"github.com/troupedb/troupe/actors/network"
)

func TestLogAdapter(t *testing.T) {
	output := &logs{}
	now := time.Unix(1000, 0)
	adapter := &logAdapter{logger: output.logger(), now: func() time.Time { return now }}
	lines := func() int { return strings.Count(output.String(), "\n") }
	write := func(line string) {
		if n, err := adapter.Write([]byte(line + "\n")); n != len(line)+1 || err != nil {
			t.Errorf("Write = %d, %v", n, err)
		}
	}
	write("[DEBUG] memberlist: Stream connection from=1.2.3.4:5")
	write("[INFO] serf: EventMemberJoin: a 127.0.0.1")
	write("[ERR] memberlist: Push/Pull with a failed: EOF")
	write("no level")
	write("[no end")
	if lines() != 0 || adapter.badInputs.Load() != 0 {
		t.Errorf("unexpected log output: %s", output)
	}
	for range 1000 {
		write("[ERR] memberlist: msg type (77) not supported from=1.2.3.4:5")
	}
	if lines() != 1 || adapter.badInputs.Load() != 1000 {
		t.Errorf("%d lines, %d counted", lines(), adapter.badInputs.Load())
	}
	now = now.Add(warnInterval)
	write("[ERR] memberlist: Decrypt packet failed: " + strings.Repeat("x", 5000))
	if lines() != 2 || !strings.Contains(output.String(), "suppressed=999") || len(output.String()) > 2000 {
		t.Errorf("want a second, truncated warning with the suppressed count, got:\n%s", output)
	}
}

func TestParseMember(t *testing.T) {
	c := Config{Name: "a", Cluster: "blue", ID: id("a"), Incarnation: 1 << 63, ClientPort: 1, ActorPort: 2,
		PeerPort: 65535, Zone: "n"}
	good := func() serf.Member {
		return serf.Member{Name: "a", Addr: net.IPv4(10, 0, 0, 1), Port: 7946,
			Tags: c.tags(id("b"), Recovery{2, id("e")}), Status: serf.StatusLeaving}
	}
	s := good()
	m, err := parseMember(&s)
	want := Member{Name: "a", ID: id("a"), Addr: "10.0.0.1", GossipPort: 7946, ClientPort: 1, ActorPort: 2,
		PeerPort: 65535,
		Zone:     "n", Cluster: "blue", ClusterID: id("b"), Incarnation: 1 << 63,
		Recovery: Recovery{2, id("e")}}
	if err != nil || m != want {
		t.Errorf("parseMember = %+v, %v", m, err)
	}
	for tag, values := range map[string][]string{
		tagVersion: {"", "1", "3"}, tagCluster: {"", "a b", strings.Repeat("x", 65)},
		tagClusterID: {"1", id("g"), id("A")},
		tagID:        {"", "abc"}, tagIncarnation: {"", "-1", "zzzzzzzzzzzzzz"},
		tagPorts: {"", "1,2", "1,2,65536", "1,2,-3", "1,2,3,4"}, tagZone: {"/"},
		tagRecovery: {"1", "0," + id("e"), "-1," + id("e"), "1,x", "x," + id("e")},
	} {
		for _, value := range values {
			s := good()
			s.Tags[tag] = value
			if m, err := parseMember(&s); err == nil {
				t.Errorf("accepted tag %s=%q: %+v", tag, value, m)
			}
		}
	}
	s = good()
	s.Name = "a/b"
	if _, err := parseMember(&s); err == nil {
		t.Error("accepted a name with a slash")
	}
	c.Cluster, c.Zone, c.Incarnation, c.Witness =
		strings.Repeat("c", maxNameLength), strings.Repeat("z", maxNameLength), 1<<64-1, true
	c.ClientPort, c.ActorPort = 65535, 65535
	size := 0
	for k, v := range c.tags(id("b"), Recovery{1<<31 - 1, id("e")}) {
		size += len(k) + len(v) + 4
	}
	if size > 500 {
		t.Errorf("the longest tags take %d bytes, but serf's limit is 512", size)
	}
}

func TestResolve(t *testing.T) {
	got, err := resolve(context.Background(), network.OS{},
		[]string{"10.0.0.1", "[fd00::1]:9", "fd00::2", "10.0.0.1:7946", "x:y:z"})
	want := "10.0.0.1 10.0.0.1:7946 [fd00::1]:9 fd00::2"
	if strings.Join(got, " ") != want || err == nil {
		t.Errorf("resolve = %q, %v", got, err)
	}
}

func TestConfig(t *testing.T) {
	good := Config{Network: network.OS{}, Name: "a", Cluster: "blue", ID: id("a")}
	if _, err := good.withDefaults(); err != nil {
		t.Fatal(err)
	}
	for field, invalidate := range map[string]func(*Config){
		"name": func(c *Config) { c.Name = "a/b" }, "cluster": func(c *Config) {
			c.Cluster = ""
		}, "zone": func(c *Config) { c.Zone = " " },
		"node ID": func(c *Config) { c.ID = "1" }, "cluster ID": func(c *Config) { c.ClusterID = "1" },
		"port":    func(c *Config) { c.Port = 70000 },
		"address": func(c *Config) { c.Bind = "no.such.host.invalid" },
	} {
		c := good
		invalidate(&c)
		if _, err := c.withDefaults(); err == nil {
			t.Errorf("accepted an invalid %s", field)
		}
	}
}
