package membership

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/bench/slowtest"
)

const testTimeout = 20 * time.Second // generous limit for events that take a second or two

func id(c string) string { return strings.Repeat(c, hexIDLength)[:hexIDLength] }

const portRanges = 300

// Port ranges are tried in turn, so that parallel tests do not get the same one.
var (
	firstPortRange  = rand.IntN(portRanges)
	portRangesTried atomic.Int32
)

// freeBasePort returns the start of a port range whose first eight ports are free.
func freeBasePort(t *testing.T) int {
	t.Helper()
	for range 100 {
		base := 12000 + (firstPortRange+int(portRangesTried.Add(1)))%portRanges*64
		var held []net.Listener
		for port := base; port < base+8; port++ {
			if l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port)); err == nil {
				held = append(held, l)
			}
		}
		closeAll(held)
		if len(held) == 8 {
			return base
		}
	}
	t.Fatal("no free ports")
	return 0
}

// testSecret is also used by the child process of TestPause.
var testSecret, _ = nodeauth.Parse("the cluster secret of these tests")

func testConfig(t *testing.T, base int, name string) Config {
	t.Helper()
	return Config{
		Network: network.OS{},
		Name:    name, BasePort: base, Cluster: "test", ID: id(fmt.Sprintf("%x", name)), Incarnation: 1,
		ClientPort: 6380, ActorPort: 7950, PeerPort: 7960, Zone: "north", Secret: testSecret,
		Timing: Timing{Rejoin: 300 * time.Millisecond, DiscoveryTimeout: 500 * time.Millisecond},
	}
}

func start(t *testing.T, c Config) *Membership {
	t.Helper()
	m, err := Start(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.Shutdown() })
	return m
}

func (m *Membership) addr() string { self := m.Self(); return self.GossipAddr() }

func join(t *testing.T, m *Membership, to ...*Membership) {
	t.Helper()
	for _, other := range to {
		if err := m.Join([]string{other.addr()}); err != nil {
			t.Fatal(err)
		}
	}
}

func eventually(t *testing.T, desc string, cond func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); !cond(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out after %v waiting until %s", testTimeout, desc)
		}
	}
}

// memberView returns m's view of the named member as text, or "" if m does not know that member.
func memberView(m *Membership, name string) string {
	for _, member := range m.Members() {
		if member.Name == name {
			return fmt.Sprintf("%v %d at %s", member.Status, member.Incarnation, member.GossipAddr())
		}
	}
	return ""
}

func awaitView(t *testing.T, m *Membership, name, want string) {
	t.Helper()
	var got string
	defer func() {
		if t.Failed() {
			t.Logf("%s sees %s as %q", m.conf.Name, name, got)
		}
	}()
	eventually(t, fmt.Sprintf("%s sees %s as %q", m.conf.Name, name, want), func() bool {
		got = memberView(m, name)
		return got == want
	})
}

func aliveView(m *Membership) string {
	return fmt.Sprintf("alive %d at %s", m.conf.Incarnation, m.addr())
}

func failedView(m *Membership) string {
	return fmt.Sprintf("failed %d at %s", m.conf.Incarnation, m.addr())
}

// logs collects log output for inspection.
type logs struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logs) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logs) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logs) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

func TestMembersFailAndLeave(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	base := freeBasePort(t)
	var mu sync.Mutex
	var lists []string
	c := testConfig(t, base, "a")
	c.ClusterID = id("c")
	c.OnChange = func(list []Member) {
		mu.Lock()
		defer mu.Unlock()
		var line []string
		for _, m := range list {
			line = append(line, m.Name+" "+m.Status.String())
		}
		lists = append(lists, strings.Join(line, ", "))
	}
	a := start(t, c)
	eventually(t, "the first list is delivered", func() bool { // Wait, because lists in quick succession are coalesced.
		mu.Lock()
		defer mu.Unlock()
		return len(lists) > 0
	})
	c.OnChange = nil
	var others []*Membership
	for _, name := range []string{"b", "c"} {
		c.Name, c.ID = name, id(fmt.Sprintf("%x", name))
		m := start(t, c)
		join(t, m, a)
		others = append(others, m)
	}
	b, d := others[0], others[1]
	for _, m := range []*Membership{a, b, d} {
		for _, other := range []*Membership{a, b, d} {
			awaitView(t, m, other.conf.Name, aliveView(other))
		}
	}
	want := Member{Name: "b", ID: id("62"), Addr: "127.0.0.1", GossipPort: b.port, ActorPort: 7950, PeerPort: 7960,
		ClientPort: 6380, Zone: "north", Cluster: "test", ClusterID: id("c"), Incarnation: 1}
	if got := d.Members()[1]; got != want {
		t.Errorf("c sees b as %+v, want %+v", got, want)
	}
	if err := b.Shutdown(); err != nil {
		t.Fatal(err)
	}
	awaitView(t, a, "b", failedView(b))
	awaitView(t, d, "b", failedView(b))
	if err := d.Leave(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "c has left", func() bool { return strings.HasPrefix(memberView(a, "c"), "left") })
	eventually(t, "the last list is delivered", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return lists[len(lists)-1] == "a alive, b failed, c left"
	})
	mu.Lock()
	defer mu.Unlock()
	if lists[0] != "a alive" {
		t.Errorf("first list is %q", lists[0])
	}
	for i := 1; i < len(lists); i++ {
		if lists[i] == lists[i-1] && i > 3 {
			t.Errorf("list delivered twice: %q", lists[i])
		}
	}
}

// TestRejoin verifies that a restarted node is readmitted immediately, at its old address or a new one, whether it was
// still considered alive, had been marked failed or had left.
func TestRejoin(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	base := freeBasePort(t)
	a, b := start(t, testConfig(t, base, "a")), start(t, testConfig(t, base, "b"))
	join(t, b, a)
	c := testConfig(t, base, "c")
	startIncarnation := func(port int, end func(*Membership)) *Membership {
		c.Incarnation, c.Port = c.Incarnation+1, port
		m := start(t, c)
		join(t, m, a)
		awaitView(t, a, "c", aliveView(m))
		awaitView(t, b, "c", aliveView(m))
		awaitView(t, m, "b", aliveView(b))
		if end != nil {
			end(m)
		}
		return m
	}
	shutdown := func(m *Membership) { _ = m.Shutdown() }
	one := startIncarnation(base+5, shutdown)
	two := startIncarnation(base+5, shutdown) // immediately, at the same address
	awaitView(t, a, "c", failedView(two))
	awaitView(t, b, "c", failedView(two))
	three := startIncarnation(base+6, shutdown) // after the failure was detected, at a new address
	four := startIncarnation(base+7, shutdown)  // at a new address, before the failure is detected
	awaitView(t, a, "c", failedView(four))
	startIncarnation(base+7, func(m *Membership) { _ = m.Leave(); _ = m.Shutdown() })
	awaitView(t, a, "c", fmt.Sprintf("left %d at %s", c.Incarnation, four.addr()))
	startIncarnation(base+5, nil)
	_, _ = one, three
}

// TestRejoinAfterReap verifies that SetKnownAddrs reconnects a restarted member after serf has forgotten it, even
// though the member itself knows no other nodes.
func TestRejoinAfterReap(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	base := freeBasePort(t)
	c := testConfig(t, base, "a")
	c.Timing.Reap, c.Timing.ReapInterval = 300*time.Millisecond, 100*time.Millisecond
	a := start(t, c)
	c.Name, c.ID = "b", id("b")
	b := start(t, c)
	join(t, b, a)
	awaitView(t, a, "b", aliveView(b))
	_ = b.Shutdown()
	eventually(t, "b is forgotten", func() bool { return memberView(a, "b") == "" })
	a.SetKnownAddrs(func() []string { return []string{"no.such.host.invalid:1", b.addr()} })
	c.Incarnation, c.Port = 2, b.port
	restarted := start(t, c)
	awaitView(t, a, "b", aliveView(restarted))
	awaitView(t, restarted, "a", aliveView(a))
}

// TestFailedAddressIsRetried verifies that a failed member's address is retried until serf forgets the member, even
// without SetKnownAddrs.
func TestFailedAddressIsRetried(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	base := freeBasePort(t)
	a := start(t, testConfig(t, base, "a"))
	c := testConfig(t, base, "b")
	b := start(t, c)
	join(t, b, a)
	_ = b.Shutdown()
	awaitView(t, a, "b", failedView(b))
	c.Incarnation, c.Port = 2, b.port
	restarted := start(t, c)
	awaitView(t, a, "b", aliveView(restarted))
}

// TestNameConflict starts two nodes with the same name. The first must stay in the member list, and the second must log
// the conflict. Neither node is stopped.
func TestNameConflict(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	base := freeBasePort(t)
	a, first := start(t, testConfig(t, base, "a")), start(t, testConfig(t, base, "b"))
	join(t, first, a)
	awaitView(t, a, "b", aliveView(first))
	c, output := testConfig(t, base, "b"), &logs{}
	c.ID, c.Logger = id("e"), output.logger()
	second := start(t, c)
	join(t, second, a)
	eventually(t, "the conflict is logged", func() bool {
		return strings.Contains(output.String(), "node name conflict")
	})
	for range 10 {
		if got := memberView(a, "b"); got != aliveView(first) {
			t.Fatalf("a sees b as %s", got)
		}
		time.Sleep(50 * time.Millisecond)
	}
	_ = first.Shutdown()
	awaitView(t, a, "b", aliveView(second)) // The second node keeps announcing itself for a while.
}

func TestJoinErrors(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	base := freeBasePort(t)
	a := start(t, testConfig(t, base, "a"))
	if err := a.Join([]string{a.addr()}); !errors.Is(err, ErrSelf) {
		t.Errorf("joining itself: %v", err)
	}
	closedPort := net.JoinHostPort("127.0.0.1", strconv.Itoa(base+7))
	if err := a.Join([]string{closedPort}); !errors.Is(err, ErrNoNode) {
		t.Errorf("joining a closed port: %v", err)
	}
	for _, addr := range []string{"", "host:port", "127.0.0.1:0", "127.0.0.1:70000"} {
		if err := a.Join([]string{addr}); err == nil {
			t.Errorf("joined %q", addr)
		}
	}
	b := start(t, testConfig(t, base, "b"))
	if err := b.Join([]string{"127.0.0.1:70000", closedPort, b.addr(), a.addr()}); err != nil {
		t.Errorf("joining with one good address out of four: %v", err)
	}
	_, err := Start(func() Config { c := testConfig(t, base, "c"); c.Port = a.port; return c }())
	if err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("starting on a port that is in use: %v", err)
	}
}

func TestJoinLoopWaits(t *testing.T) {
	t.Parallel()
	base := freeBasePort(t)
	a := start(t, testConfig(t, base, "a"))
	c := testConfig(t, base, "b")
	c.Port = base + 3
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		// With IPv6, localhost resolves to several addresses, and the node listens on only one.
		done <- a.JoinLoop(ctx, []string{"localhost:" + strconv.Itoa(c.Port)})
	}()
	time.Sleep(50 * time.Millisecond)
	b := start(t, c)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	awaitView(t, b, "a", aliveView(a))
	cancel()
	if err := a.JoinLoop(ctx, []string{"127.0.0.1:1"}); !errors.Is(err, context.Canceled) ||
		!errors.Is(err, ErrNoNode) {
		t.Errorf("cancelled JoinLoop: %v", err)
	}
}
