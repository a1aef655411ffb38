package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// consecutivePorts returns the first of count consecutive free ports.
func consecutivePorts(t *testing.T, count int) int {
	t.Helper()
	for range 100 {
		ports, err := freeport.Find(1)
		if err != nil {
			t.Fatal(err)
		}
		if portsAreFree(ports[0], count) {
			return ports[0]
		}
	}
	t.Fatal("no consecutive free ports")
	return 0
}

func portsAreFree(first, count int) bool {
	for port := first; port < first+count; port++ {
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			return false
		}
		l.Close()
	}
	return true
}

func TestDev(t *testing.T) {
	slowtest.Skip(t)
	t.Setenv(runAsTroupeEnv, "1")
	port := consecutivePorts(t, 4)
	consolePort := port + 2
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var out syncBuffer
	done := make(chan error, 1)
	go func() {
		done <- runCommandTo(ctx, &out, "dev", "--nodes", "2", "--port", strconv.Itoa(port), "--shards", "3",
			"--console-port", strconv.Itoa(consolePort))
	}()
	out.await(t, "node-1 | Troupe is listening on 127.0.0.1:"+strconv.Itoa(port)+" with 3 shards.")
	out.await(t, "node-2 | Troupe is listening on 127.0.0.1:"+strconv.Itoa(port+1)+" with 3 shards.")
	out.await(t, "Nodes running: 2.")
	out.await(t, "Console:  http://127.0.0.1:"+strconv.Itoa(consolePort)+"\n")
	for i := range 2 {
		resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/health", consolePort+i))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
	}
	match := regexp.MustCompile(`port (\d+) for cluster-mode clients`).FindStringSubmatch(out.String())
	if match == nil {
		t.Fatalf("the banner has no cluster-mode port:\n%s", out.String())
	}
	number, _ := strconv.Atoi(match[1])
	clusterModeNode := &cli.NodeClient{Host: "127.0.0.1", Port: number}
	defer clusterModeNode.Close()
	if text, err := clusterModeNode.Call("CLUSTER", "INFO"); err != nil || !strings.Contains(text, "cluster_state:ok") {
		t.Errorf("CLUSTER INFO on the cluster-mode port: %q %v", text, err)
	}
	for i := range 2 {
		text, err := runCommand(ctx, "cluster", "status", "--port", strconv.Itoa(port+i))
		if err != nil || !strings.Contains(text, "127.0.0.1:"+strconv.Itoa(port+i)) {
			t.Errorf("node %d: %v\n%s", i+1, err, text)
		}
	}
	node := &cli.NodeClient{Host: "127.0.0.1", Port: port + 1}
	defer node.Close()
	info, err := node.Call("INFO", "server")
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(regexp.MustCompile(`process_id:(\d+)`).FindStringSubmatch(info)[1])
	if err != nil {
		t.Fatal(err)
	}
	p, err := os.FindProcess(pid)
	if err == nil {
		err = p.Kill()
	}
	if err != nil {
		t.Fatal(err)
	}
	out.await(t, "node-2 exited: signal: killed. The other nodes are still running. To restart it:")
	stop()
	if err := <-done; err != nil {
		t.Errorf("troupe dev returned an error after Ctrl-C: %v", err)
	}
	out.await(t, "node-1 | Stopped.")
	if strings.Contains(out.String(), "node-1 | Hand") {
		t.Errorf("unexpected handoff, although all nodes were stopping:\n%s", out.String())
	}
	if _, err := runCommand(context.Background(), "cluster", "status", "--port", strconv.Itoa(port)); err == nil {
		t.Error("a node is still running")
	}
}

// TestNodesExitWithDev checks that the nodes exit even if `troupe dev` is killed and cannot notify them.
func TestNodesExitWithDev(t *testing.T) {
	port := strconv.Itoa(consecutivePorts(t, 1))
	var out syncBuffer
	dev := exec.Command(os.Args[0], "dev", "--nodes", "1", "--port", port, "--dir", t.TempDir())
	dev.Env = append(os.Environ(), runAsTroupeEnv+"=1")
	dev.Stdout = &out
	if err := dev.Start(); err != nil {
		t.Fatal(err)
	}
	out.await(t, "Nodes running: 1.")
	c, err := client.Dial("127.0.0.1:"+port, testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	info, err := c.Do(testTimeout, "INFO", "server")
	if err != nil {
		t.Fatal(err)
	}
	pid := regexp.MustCompile(`process_id:(\d+)`).FindSubmatch(info.Text)[1]
	if err := dev.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	if v, err := c.Do(testTimeout, "BLPOP", "nothing", "0"); !errors.Is(err, io.EOF) &&
		!errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the node is still running: %v %v", v, err)
	}
	_ = dev.Wait()
	// Wait for the node to exit, because it writes to the temporary directory until then. As an orphan, it may remain a
	// zombie.
	for end := time.Now().Add(testTimeout); ; time.Sleep(time.Millisecond) {
		if stat, err := os.ReadFile(fmt.Sprintf("/proc/%s/stat", pid)); err != nil ||
			strings.Contains(string(stat), ") Z ") {
			return
		} else if time.Now().After(end) {
			t.Fatalf("the node is still running: %s", stat)
		}
	}
}

// runDevUntilNodesExit runs `troupe dev` with two nodes and the password "a b", and sends each node its signal in turn.
func runDevUntilNodesExit(t *testing.T, signals [2]os.Signal, flags ...string) (string, error) {
	t.Helper()
	slowtest.Skip(t)
	t.Setenv(runAsTroupeEnv, "1")
	t.Setenv("TROUPE_SHUTDOWN_ON_SIGTERM", "now")
	port := consecutivePorts(t, len(signals))
	args := append([]string{"dev", "--nodes", "2", "--port", strconv.Itoa(port), "--requirepass", "a b"}, flags...)
	var out syncBuffer
	done := make(chan error, 1)
	go func() { done <- runCommandTo(t.Context(), &out, args...) }()
	out.await(t, "Nodes running: 2.")
	var nodes []*os.Process
	for i := range signals {
		node := &cli.NodeClient{Host: "127.0.0.1", Port: port + i, Pass: "a b"}
		info, err := node.Call("INFO", "server") // The login fails if the node has no password.
		node.Close()
		if err != nil {
			t.Fatal(err)
		}
		pid, _ := strconv.Atoi(regexp.MustCompile(`process_id:(\d+)`).FindStringSubmatch(info)[1])
		p, _ := os.FindProcess(pid) // FindProcess never fails on Unix.
		nodes = append(nodes, p)
	}
	for i, p := range nodes {
		if err := p.Signal(signals[i]); err != nil {
			t.Fatal(err)
		}
		out.await(t, "To restart it:")
	}
	err := <-done
	return out.String(), err
}

// `troupe dev` fails only if its last node does. An earlier node may have been killed to observe a failover.
func TestDevResultFollowsLastNode(t *testing.T) {
	for _, signals := range [][2]os.Signal{{os.Kill, syscall.SIGTERM}, {syscall.SIGTERM, os.Kill}} {
		if out, err := runDevUntilNodesExit(t, signals); (err != nil) != (signals[1] == os.Kill) {
			t.Errorf("the nodes got the signals %v, and the result is %v:\n%s", signals, err, out)
		}
	}
}

func TestDevExitsIfNodeFailsToStart(t *testing.T) {
	t.Setenv(runAsTroupeEnv, "1")
	port := consecutivePorts(t, 1)
	out, err := runCommand(context.Background(), "dev", "--nodes", "1", "--port", strconv.Itoa(port), "--shards",
		"9999")
	if err == nil || !strings.Contains(err.Error(), "node-1 has exited: exit status 1") {
		t.Errorf("%v\n%s", err, out)
	}
	if !strings.Contains(out, "node-1 | troupe: --shards 9999: must be between") {
		t.Errorf("the node's own error is missing:\n%s", out)
	}
}

func TestDevRejectsInvalidFlags(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	busyPort := strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
	for _, c := range []struct{ args, want string }{
		{"dev --nodes 0", "--nodes 0: must be between 1 and 32"},
		{"dev --nodes 33", "--nodes 33: must be between 1 and 32"},
		{"dev --port 65535", "--port 65535: needs 3 consecutive ports between 1 and 65535"},
		{"dev --port " + busyPort,
			"port " + busyPort + " is in use; select the first of 3 consecutive free ports with --port"},
		{"dev --nodes x", "--nodes x: expected a whole number"},
	} {
		if _, err := runCommand(context.Background(), strings.Fields(c.args)...); err == nil ||
			!strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %s", c.args, err, c.want)
		}
	}
}

// `troupe dev` passes the right flags to each node, and passes the password through the environment. The command that
// restarts a node shows its arguments.
func TestDevPassesFlagsToNodes(t *testing.T) {
	dir := t.TempDir()
	out, err := runDevUntilNodesExit(t, [2]os.Signal{syscall.SIGTERM, syscall.SIGTERM}, "--shards", "8", "--dir", dir)
	if err != nil || strings.Contains(out, "--requirepass") || strings.Contains(out, "not formed a cluster") {
		t.Errorf("%v\n%s", err, out)
	}
	for _, want := range []string{
		"--bootstrap-expect=2", "--dir=" + filepath.Join(dir, "node-1"), "--name=node-1", "--shards=8",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %s:\n%s", want, out)
		}
	}
}

func TestDevHelpOmitsFlagsForSeveralMachines(t *testing.T) {
	help, err := runCommand(t.Context(), "dev", "--help")
	if err != nil || !strings.Contains(help, "--shards") || regexp.MustCompile(`tls|NAT|secret`).MatchString(help) {
		t.Errorf("%v\n%s", err, help)
	}
	for _, name := range []string{
		"requirepass", "cluster-enabled", "enable-debug-command", "maxmemory", "maxmemory-policy",
		"replication-factor", "key-patterns", "log-level",
	} {
		if !strings.Contains(help, "--"+name+" ") {
			t.Errorf("the help lacks --%s", name)
		}
	}
}
