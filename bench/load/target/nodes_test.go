package target

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tidwall/redcon"

	"github.com/troupedb/troupe/bench/reaper"
	"github.com/troupedb/troupe/bench/slowtest"
)

// fakeNodeFlag is the argument that makes the test binary act as a node of a fake cluster.
const fakeNodeFlag = "-as-node"

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == fakeNodeFlag {
		if err := runFakeNode(os.Args[2:]); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	reaper.Start()
	os.Exit(m.Run())
}

// runFakeNode runs a fake cluster node. Its first three arguments are a shared directory, its port and its own
// directory. It registers by creating a file in the shared directory, named after its port. The file holds the
// remaining arguments, for the test to inspect.
func runFakeNode(args []string) error {
	sharedDir, port, dir := args[0], args[1], args[2]
	if _, err := os.Stat(dir); err != nil {
		return err
	}
	if _, err := os.ReadDir(sharedDir); err != nil {
		return err
	}
	joined := strings.Join(args[3:], " ") + os.Getenv("TROUPE_PORT")
	if err := os.WriteFile(filepath.Join(sharedDir, port), []byte(joined), 0o600); err != nil {
		return err
	}
	l, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		return err
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	serve := func(c redcon.Conn, cmd redcon.Command) { serveNode(c, cmd, sharedDir) }
	go func() { _ = redcon.Serve(l, serve, nil, nil) }() // runs until the process exits
	<-stop
	return nil
}

func serveNode(c redcon.Conn, cmd redcon.Command, sharedDir string) {
	switch string(bytes.Join(cmd.Args, []byte(" "))) {
	case "PING":
		c.WriteString("PONG")
	case "INFO":
		c.WriteBulkString(fmt.Sprintf("process_id:%d\r\n", os.Getpid()))
	case "CLUSTER INFO":
		c.WriteBulkString("cluster_state:ok\r\n")
	case "CLUSTER SLOTS":
		c.WriteRaw([]byte(assignSlots(sharedDir)))
	default:
		c.WriteError("ERR no")
	}
}

// migrationTime is how long a new member has extra slots, which simulates slot migration.
const migrationTime = time.Second

// assignSlots returns a CLUSTER SLOTS reply that gives the last member all slots except one for each other member. A
// member that registered within migrationTime gets ten more.
func assignSlots(sharedDir string) string {
	members, err := os.ReadDir(sharedDir)
	if err != nil {
		return "-ERR " + err.Error() + "\r\n"
	}
	text := fmt.Sprintf("*%d\r\n", len(members))
	first := 0
	for i, m := range members {
		last := i
		if info, err := m.Info(); err == nil && time.Since(info.ModTime()) < migrationTime {
			last += 10
		}
		if i == len(members)-1 {
			last = 16383
		}
		text += fmt.Sprintf("*3\r\n:%d\r\n:%d\r\n*2\r\n$9\r\n127.0.0.1\r\n:%s\r\n", first, last, m.Name())
		first = last + 1
	}
	return text
}

func TestStartNodesLifecycle(t *testing.T) {
	slowtest.Skip(t)
	t.Setenv("TROUPE_PORT", "from-the-environment")
	sharedDir := t.TempDir()
	launch := Launch{
		Program: os.Args[0],
		Args: []string{
			fakeNodeFlag, sharedDir, "{port}", "{dir}", "{gossip-port}", "{actor-port}/{peer-port}", "{join}",
			"{nodes}",
		},
	}
	s, err := StartNodes(context.Background(), "target", launch, 3)
	if err != nil {
		t.Fatal(err)
	}
	if len(s.Servers) != 3 || len(s.Endpoints) != 3 {
		t.Errorf("group is %+v, want 3 servers and 3 endpoints", s.Group)
	}
	if m, err := s.Slots(context.Background()); err != nil || m.SlotCount(0) != 1 || m.SlotCount(1) != 1 {
		t.Errorf("StartNodes returned while slots were still moving: %v, %v", m.slotCounts, err)
	}
	join := ""
	for i, p := range s.programs {
		_, port, err := net.SplitHostPort(p.Addr)
		if err != nil {
			t.Fatal(err)
		}
		recorded, err := os.ReadFile(filepath.Join(sharedDir, port))
		if err != nil {
			t.Fatal(err)
		}
		args := strings.Fields(string(recorded))
		if i == 0 {
			join = args[2]
		}
		joinAddrs := strings.Split(join, ",")
		if len(args) != 4 || len(joinAddrs) != 3 || args[2] != join || joinAddrs[i] != "127.0.0.1:"+args[0] ||
			args[3] != "3" ||
			strings.Contains(string(recorded), "{") {
			t.Errorf("node %d received the arguments %q", i, recorded)
		}
	}
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	for _, p := range s.programs {
		if c, err := net.Dial("tcp", p.Addr); err == nil {
			c.Close()
			t.Errorf("%s still accepts connections", p.Addr)
		}
	}
}

func TestNodeThatDoesNotStartShowsItsOutput(t *testing.T) {
	launch := Launch{Program: os.Args[0], Args: []string{fakeNodeFlag, "/no/such/place", "{port}", "{dir}"}}
	_, err := StartNodes(context.Background(), "target", launch, 2)
	if err == nil || !strings.Contains(err.Error(), "exited during startup: open /no/such/place") {
		t.Fatalf("got error %v, want one that includes the node's output", err)
	}
}
