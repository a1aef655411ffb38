package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

// discovery is the result of a node's call to Discover. If the node was chosen to bootstrap, the discover helper also
// sets its cluster ID, as a real node does once its catalog exists.
type discovery struct {
	m         *Membership
	addrs     []string
	bootstrap bool
	err       error
}

func discover(ctx context.Context, m *Membership) discovery {
	d := discovery{m: m}
	d.addrs, d.bootstrap, d.err = m.Discover(ctx)
	if d.bootstrap {
		time.Sleep(100 * time.Millisecond) // simulates the time that bootstrapping takes
		d.err = m.SetClusterID(m.conf.ID)
	}
	return d
}

// TestSimultaneousStartFormsOneCluster verifies that exactly one of several nodes started together bootstraps.
func TestSimultaneousStartFormsOneCluster(t *testing.T) {
	t.Parallel()
	base := freeBasePort(t)
	const nodes = 5
	results := make([]discovery, nodes)
	var wg sync.WaitGroup
	for i := range nodes {
		wg.Go(func() {
			m, err := Start(testConfig(t, base, fmt.Sprint("n", i)))
			if err != nil {
				t.Error(err)
				return
			}
			t.Cleanup(func() { _ = m.Shutdown() })
			results[i] = discover(t.Context(), m)
		})
	}
	wg.Wait()
	if t.Failed() {
		return
	}
	bootstrapped := 0
	for _, d := range results {
		if d.err != nil {
			t.Fatal(d.err)
		}
		if d.bootstrap {
			bootstrapped++
			if d.m.port != base {
				t.Errorf("the node on port %d bootstrapped, want the lowest port", d.m.port)
			}
		} else if len(d.addrs) == 0 {
			t.Errorf("%s found no cluster", d.m.conf.Name)
		}
	}
	if bootstrapped != 1 {
		t.Errorf("%d nodes bootstrapped, want 1", bootstrapped)
	}
	for _, d := range results {
		eventually(t, "every node knows all others", func() bool { return len(d.m.alivePeers()) == nodes-1 })
	}
}

// TestDiscoveryPorts verifies that nodes with fixed gossip ports outside the discovery range find each other, and can
// be joined by an address without a port.
func TestDiscoveryPorts(t *testing.T) {
	t.Parallel()
	base := freeBasePort(t)
	var nodes []*Membership
	for i := range 3 {
		c := testConfig(t, base, fmt.Sprint("n", i))
		c.Port, c.Discoverable = base+PortSpan+3-i, true
		nodes = append(nodes, start(t, c))
	}
	found := make(chan discovery, 1)
	go func() { found <- discover(t.Context(), nodes[1]) }()
	if d := discover(t.Context(), nodes[0]); d.err != nil || !d.bootstrap {
		t.Fatalf("the node with the lowest discovery port: %+v", d)
	}
	if d := <-found; d.err != nil || d.bootstrap || len(d.addrs) != 1 || d.addrs[0] != nodes[0].addr() {
		t.Fatalf("the second node: %+v", d)
	}
	want := fmt.Sprintf("[127.0.0.1:%d 127.0.0.1:7946 127.0.0.1:%d]", nodes[2].port, base)
	addrs := nodes[2].candidates("127.0.0.1")
	if fmt.Sprint(addrs) != want {
		t.Fatalf("a host without a port is tried at %v, want %s", addrs, want)
	}
	// The default port is left out, because a real node may be running there.
	if addr, err := nodes[2].joinAny([]string{addrs[0], addrs[2]}); addr != addrs[2] || err != nil {
		t.Errorf("joined %s: %v", addr, err)
	}
}

// TestDiscoveryIgnoresForeignListeners fills the lower ports with a silent listener, a non-Troupe server, a node of
// another cluster and a node with a different secret.
func TestDiscoveryIgnoresForeignListeners(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	base := freeBasePort(t)
	silent, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(base)))
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	smtp, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(base+1)))
	if err != nil {
		t.Fatal(err)
	}
	defer smtp.Close()
	go func() {
		for {
			c, err := smtp.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write([]byte("220 smtp.example.org ESMTP\r\n"))
			_ = c.Close()
		}
	}()
	for i, change := range []func(*Config){
		func(c *Config) { c.Cluster, c.ClusterID = "other", id("9") },
		func(c *Config) { c.Secret = newSecret(t) },
	} {
		c := testConfig(t, base, fmt.Sprint("foreign", i))
		change(&c)
		start(t, c)
	}
	m, late := start(t, testConfig(t, base, "m")), start(t, testConfig(t, base, "late"))
	if m.port != base+4 || late.port != base+5 {
		t.Fatalf("got ports %d and %d with base %d", m.port, late.port, base)
	}
	found := make(chan discovery, 1)
	go func() { found <- discover(t.Context(), late) }()
	if d := discover(t.Context(), m); d.err != nil || !d.bootstrap {
		t.Fatalf("unexpected Discover result: %+v", d)
	}
	if d := <-found; d.err != nil || d.bootstrap || len(d.addrs) != 1 || d.addrs[0] != m.addr() {
		t.Fatalf("unexpected Discover result: %+v", d)
	}
	// A node that later gets a lower port still finds the existing cluster.
	_ = silent.Close()
	low := start(t, testConfig(t, base, "low"))
	if low.port != base {
		t.Fatalf("got port %d, want the lowest port", low.port)
	}
	if d := discover(t.Context(), low); d.err != nil || d.bootstrap || len(d.addrs) != 1 || d.addrs[0] != m.addr() {
		t.Fatalf("unexpected Discover result: %+v", d)
	}
}

// TestDiscoverySkipsMembersOtherPorts puts the nodes' control ports in the discovery range. Probing them would block
// for Timing.DiscoveryTimeout.
func TestDiscoverySkipsMembersOtherPorts(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	base := freeBasePort(t)
	startNode := func(name string, actorPortOffset int) *Membership {
		l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(base+actorPortOffset)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		c := testConfig(t, base, name)
		c.ActorPort, c.Timing.DiscoveryTimeout = base+actorPortOffset, time.Hour
		return start(t, c)
	}
	low, high := startNode("low", 0), startNode("high", 4)
	if low.port != base+1 || high.port != base+2 {
		t.Fatalf("got ports %d and %d with base %d", low.port, high.port, base)
	}
	found := make(chan discovery, 1)
	go func() { found <- discover(t.Context(), high) }()
	if d := discover(t.Context(), low); d.err != nil || !d.bootstrap {
		t.Fatalf("unexpected Discover result: %+v", d)
	}
	if d := <-found; d.err != nil || d.bootstrap || len(d.addrs) != 1 {
		t.Fatalf("unexpected Discover result: %+v", d)
	}
}

// TestBootstrapNodeDies verifies that a waiting node bootstraps the cluster itself if the node with the lower port
// fails.
func TestBootstrapNodeDies(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	base := freeBasePort(t)
	low, high := start(t, testConfig(t, base, "low")), start(t, testConfig(t, base, "high"))
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if addrs, bootstrap, err := high.Discover(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("Discover = %v, %v, %v; want it to wait for the preceding node", addrs, bootstrap, err)
	}
	_ = low.Shutdown()
	if d := discover(t.Context(), high); d.err != nil || !d.bootstrap {
		t.Fatalf("unexpected Discover result: %+v", d)
	}
}

// TestBootstrapReservesLowerPorts verifies that the bootstrapping node holds all lower ports until the cluster exists,
// so that a node started in the meantime gets a higher port and waits.
func TestBootstrapReservesLowerPorts(t *testing.T) {
	t.Parallel()
	base := freeBasePort(t)
	c := testConfig(t, base, "first")
	c.Port = base + 3
	first := start(t, c)
	if _, bootstrap, err := first.Discover(t.Context()); err != nil || !bootstrap {
		t.Fatal(bootstrap, err)
	}
	next := start(t, testConfig(t, base, "next"))
	if next.port != base+4 {
		t.Errorf("the new node got port %d, but the bootstrapping node has %d", next.port, first.port)
	}
	found := make(chan discovery, 1)
	go func() { found <- discover(t.Context(), next) }()
	time.Sleep(300 * time.Millisecond)
	if err := first.SetClusterID(id("f")); err != nil {
		t.Fatal(err)
	}
	if d := <-found; d.err != nil || d.bootstrap || len(d.addrs) != 1 {
		t.Fatalf("unexpected Discover result: %+v", d)
	}
	if low := start(t, testConfig(t, base, "low")); low.port != base {
		t.Errorf("the reserved ports were not released: got port %d", low.port)
	}
}
