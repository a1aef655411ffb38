package target

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/load/resptest"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/slot"
)

// fakeMember starts a fake server that replies to INFO and CLUSTER NODES with the given texts.
func fakeMember(t *testing.T, info string, nodes *string) *resptest.Server {
	return resptest.Start(t, 0, func(args []string) string {
		switch args[0] {
		case "PING":
			return "+PONG\r\n"
		case "INFO":
			return bulk(info)
		case "DBSIZE":
			return ":42\r\n"
		case "FLUSHALL":
			return "+OK\r\n"
		case "CLUSTER":
			return bulk(*nodes)
		}
		return "-ERR no\r\n"
	})
}

func bulk(text string) string { return "$" + strconv.Itoa(len(text)) + "\r\n" + text + "\r\n" }

func endpointsOf(servers ...*resptest.Server) (all []Endpoint) {
	for _, s := range servers {
		all = append(all, Endpoint{Addr: s.Addr})
	}
	return all
}

func attachTestGroup(t *testing.T, endpoints []Endpoint) *Group {
	t.Helper()
	g, err := AttachGroup(context.Background(), "target", endpoints, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(g.Close)
	return g
}

// Resource usage is summed across all live members, even if only one receives load.
func TestMembersWithoutLoadAreCounted(t *testing.T) {
	var nodes string
	a := fakeMember(t, "run_id:a\r\nredis_version:1\r\nused_cpu_sys:1\r\nused_cpu_user:2\r\nused_memory_rss:1000\r\n",
		&nodes)
	b := fakeMember(t, "run_id:b\r\nredis_version:2\r\nused_cpu_sys:3\r\nused_cpu_user:4\r\nused_memory_rss:500\r\n",
		&nodes)
	replica := fakeMember(t, "run_id:c\r\nredis_version:2\r\nrole:slave\r\nused_cpu_sys:5\r\nused_cpu_user:6\r\n"+
		"used_memory_rss:50\r\n", &nodes)
	nodes = fmt.Sprintf("id1 %s@1,host master - 0 0 1 connected 0-1\nid2 %s@1 myself,master - 0 0 1 connected\n"+
		"id3 %s@2 slave id1 0 0 1 connected\n"+
		"id4 127.0.0.1:1@2 master - 0 0 1 connected\nid5 127.0.0.1:2@2 master,fail - 0 0 1 disconnected\n"+
		"id6 :0@0 master,noaddr - 0 0 1 disconnected\n",
		a.Addr, b.Addr, replica.Addr)
	g := attachTestGroup(t, endpointsOf(a))
	if g.Addr() != a.Addr || g.Version() != "redis 1, redis 2" || len(g.Servers) != 3 || g.Source() != SourceInfo {
		t.Fatalf("group is %+v, want the first address, both versions and 3 servers measured through INFO", g)
	}
	if !slices.Equal(g.Unreachable, []string{"127.0.0.1:1"}) {
		t.Errorf("unreachable: %q", g.Unreachable)
	}
	to, err := g.Meter()
	if err != nil || g.CPU(make([]Meter, 3), to).Seconds() != 21 {
		t.Errorf("meters are %v, %v; want 21 s of CPU time in total", to, err)
	}
	if m, err := g.Memory(); err != nil || m.RSS != 1550 {
		t.Errorf("Memory returned %+v, %v; want an RSS of 1550", m, err)
	}
	if n, err := g.Keys(); err != nil || !slices.Equal(n, []int64{42, 42}) {
		t.Errorf("Keys returned %v, %v; want [42 42]", n, err)
	}
	if err := g.Flush(); err != nil || len(replica.Commands("FLUSHALL")) != 0 || len(b.Commands("FLUSHALL")) != 1 {
		t.Errorf("Flush returned %v; want success, with one FLUSHALL for the primary and none for the replica", err)
	}
}

// If one server's resource usage is unknown, the group's total is unknown too.
func TestGroupUsageUnknownIfAnyServerUnknown(t *testing.T) {
	var nodes string
	a := fakeMember(t, "run_id:a\r\nused_cpu_sys:1\r\nused_cpu_user:2\r\nused_memory_rss:1000\r\n", &nodes)
	b := fakeMember(t, "run_id:b\r\n", &nodes)
	g := attachTestGroup(t, endpointsOf(a, b))
	to, err := g.Meter()
	if err != nil || g.Source() != SourceNone || g.CPU(make([]Meter, 2), to) != 0 {
		t.Fatalf("source is %v, %v; want no measurement source and no CPU time", g.Source(), err)
	}
	if m, err := g.Memory(); err != nil || m != (Memory{}) {
		t.Fatalf("Memory returned %+v, %v; want zero", m, err)
	}
}

// Two addresses of one process count as one server. They are matched by process ID if it is known, and by run_id
// otherwise.
func TestTwoAddressesOfOneProcessAreCountedOnce(t *testing.T) {
	var nodes string
	a := fakeMember(t, "run_id:same\r\n", &nodes)
	b := fakeMember(t, "run_id:same\r\n", &nodes)
	if g := attachTestGroup(t, endpointsOf(a, b)); len(g.Servers) != 1 || len(g.Endpoints) != 2 {
		t.Fatalf("group is %+v, want endpoints with the same run ID to count as one server", g)
	}
	if _, err := os.Stat("/proc/self/fd"); err != nil {
		t.Skip("this system has no /proc")
	}
	info := "process_id:" + strconv.Itoa(os.Getpid()) + "\r\n"
	c := fakeMember(t, "run_id:c\r\n"+info, &nodes)
	d := fakeMember(t, "run_id:d\r\n"+info, &nodes)
	if g := attachTestGroup(t, endpointsOf(c, d)); len(g.Servers) != 1 || !slices.Equal(g.PIDs(), []int{os.Getpid()}) {
		t.Fatalf("group is %+v, want endpoints with the same PID to count as one server", g)
	}
}

// valueOf converts nested slices of strings and nils to a reply.
func valueOf(x any) client.Value {
	switch x := x.(type) {
	case string:
		return client.Value{Kind: client.Bulk, Text: []byte(x)}
	case []any:
		v := client.Value{Kind: client.Array}
		for _, elem := range x {
			v.Elems = append(v.Elems, valueOf(elem))
		}
		return v
	}
	return client.Value{Kind: client.Bulk, Nil: true}
}

func TestParseSlots(t *testing.T) {
	node := func(host any, port string) []any { return []any{host, port, "id", []any{}} }
	reply := []any{
		[]any{"0", "99", node("10.0.0.1", "1"), node("10.0.0.9", "9")},
		[]any{"100", "16000", node("", "2")},
		[]any{"16001", "16383", node("10.0.0.1", "1")},
	}
	m, err := parseSlots(valueOf(reply), "asked:7")
	if err != nil || !slices.Equal(m.Nodes, []string{"10.0.0.1:1", "asked:2"}) {
		t.Fatalf("slot map is %v, %v; want nodes 10.0.0.1:1 and asked:2", m, err)
	}
	if m.SlotCount(0) != 100+383 || m.SlotCount(1) != slot.Count-483 {
		t.Fatalf("%d and %d slots", m.SlotCount(0), m.SlotCount(1))
	}
	if m.Primary([]byte("123456789")) != 1 { // slot 12739
		t.Fatal("the key maps to the wrong node")
	}
	for want, bad := range map[string]any{
		"slot 100 is not assigned":                  []any{reply[0]},
		"not a list":                                "OK",
		"not a slot range with a primary":           []any{[]any{"0", "1"}},
		"5 to 4 is not a valid slot range":          []any{[]any{"5", "4", node("a", "1")}},
		"0 to 16384 is not a valid slot range":      []any{[]any{"0", "16384", node("a", "1")}},
		"x to 1 is not a valid slot range":          []any{[]any{"x", "1", node("a", "1")}},
		"$-1 is not a node address":                 []any{[]any{"0", "1", nil}},
		"has no port":                               []any{[]any{"0", "1", []any{"a", nil}}},
		"address \"asked\": address asked: missing": []any{[]any{"0", "1", node(nil, "1")}},
	} {
		queriedAddr := "asked:7"
		if strings.HasPrefix(want, "address") {
			queriedAddr = "asked"
		}
		if _, err := parseSlots(valueOf(bad), queriedAddr); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestControlRepliesAreBounded(t *testing.T) {
	for _, bad := range []string{
		"*99999999\r\n", "*-2\r\n", "$-2\r\n", strings.Repeat("*1\r\n", 100), "$99999999\r\n",
	} {
		s := resptest.Start(t, 0, func([]string) string { return bad })
		if _, err := (Endpoint{Addr: s.Addr}).Slots(context.Background()); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

// StartCluster forms a real Redis Cluster with replicas. All of its members can be discovered from one node, and Stop
// removes them.
func TestClusterLifecycle(t *testing.T) {
	slowtest.Skip(t)
	redistest.Program(t, "redis-server")
	ctx := context.Background()
	c, err := StartCluster(ctx, "cluster", "redis-server", 1, 50, nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(c.PIDs()) != 6 || len(c.Endpoints) != 3 || c.Source() != SourceKernel {
		t.Errorf("group is %+v, want 6 processes and 3 endpoints, measured through the kernel", c.Group)
	}
	m, err := c.Slots(ctx)
	if err != nil || len(m.Nodes) != 3 {
		t.Fatalf("slot map is %v, %v; want 3 nodes", m, err)
	}
	for i := range m.Nodes {
		if n := m.SlotCount(i); n < slot.Count/3 || n > slot.Count/3+1 {
			t.Errorf("node %d owns %d slots", i, n)
		}
	}
	written := 0
	for _, s := range c.Servers {
		if _, err := s.control.do("SET", "key", "value"); err == nil {
			written++
		}
	}
	if err := c.WaitForReplicas(ctx); err != nil || written != 1 {
		t.Fatalf("%d nodes accepted the write; %v", written, err)
	}
	var stored int64
	for _, s := range c.Servers {
		n, err := s.Keys()
		if err != nil {
			t.Fatal(err)
		}
		stored += n
	}
	if stored != 2 {
		t.Errorf("%d nodes store the key, want its primary and one replica", stored)
	}
	one := attachTestGroup(t, c.Endpoints[:1])
	if len(one.Servers) != 6 || len(one.Unreachable) > 0 {
		t.Errorf("discovered %d servers from one node; unreachable: %q", len(one.Servers), one.Unreachable)
	}
	if err := c.Stop(); err != nil {
		t.Fatal(err)
	}
	for _, p := range c.programs {
		if conn, err := net.Dial("tcp", p.Addr); err == nil {
			conn.Close()
			t.Errorf("%s still accepts connections", p.Addr)
		}
		if _, err := os.Stat(p.dir); err == nil {
			t.Errorf("%s was not removed", p.dir)
		}
	}
}
