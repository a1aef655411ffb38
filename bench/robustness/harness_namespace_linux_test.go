package robustness

import (
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// namespaceEnv names the environment variable that is set in a child process running inside a network namespace. Its
// value is the name of the test.
const namespaceEnv = "ROBUSTNESS_NETNS_TEST"

// runInNetworkNamespace reruns the current test in a child process with its own empty network namespace. If the test
// runs as root, the child's mounts are private too. isChild reports whether the caller is that child. skipReason is set
// if the machine does not permit namespaces or lacks one of the given programs.
func runInNetworkNamespace(t *testing.T, programs ...string) (isChild bool, skipReason string) {
	t.Helper()
	if os.Getenv(namespaceEnv) == t.Name() {
		ip(t, "link", "set", "lo", "up")
		return true, ""
	}
	t.Parallel()
	for _, p := range append(programs, "ip") {
		if _, err := exec.LookPath(p); err != nil {
			return false, err.Error()
		}
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], childArgs(t)...)
	cmd.Env = append(os.Environ(), namespaceEnv+"="+t.Name())
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if os.Getuid() == 0 {
		cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNS // Unlike Cloneflags, this also makes all mounts private.
	} else {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}}
	}
	var out lockedBuffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		return false, err.Error()
	}
	err := cmd.Wait()
	_, reason, skipped := strings.Cut(out.String(), "SKIPPED: ")
	switch {
	case err != nil:
		t.Errorf("%v\n%s", err, out.String())
	case skipped:
		return false, reason
	default:
		t.Log("\n" + out.String())
	}
	return false, ""
}

// childArgs returns the arguments that rerun the current test with this package's flags. The child times out before its
// parent does, so that its output is not lost.
func childArgs(t *testing.T) []string {
	args := []string{"-test.run=^" + t.Name() + "$", "-test.v"}
	if deadline, ok := t.Deadline(); ok {
		args = append(args, fmt.Sprint("-test.timeout=", time.Until(deadline)/20*19))
	}
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") {
			args = append(args, fmt.Sprintf("-%s=%s", f.Name, f.Value))
		}
	})
	return args
}

// ip runs the ip command, and skips the test if it fails.
func ip(t *testing.T, args ...string) {
	t.Helper()
	runOrSkip(t, "ip", args...)
}

func runOrSkip(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Skipf("SKIPPED: cannot run %s %v on this machine: %v %s", name, args, err, out)
	}
}

// A namespaceNetwork runs each node in its own network namespace, connected to the test by a bridge.
type namespaceNetwork struct{ t *testing.T }

const (
	bridgeAddr = "10.99.0.254"
	bridgeMAC  = "02:00:00:00:00:01"
)

func (ns namespaceNetwork) addr(i int) string { return fmt.Sprintf("10.99.0.%d", i+1) }

// link returns the name of the bridge's link to node i.
func (ns namespaceNetwork) link(i int) string { return fmt.Sprint("veth", i) }

// mac returns the MAC address of node i. It is fixed, like that of the bridge, so that ARP caches stay valid when a
// node restarts.
func (ns namespaceNetwork) mac(i int) string { return fmt.Sprintf("02:00:00:00:01:%02x", i) }

// newNamespaceNetwork creates the bridge and assigns a namespace to each node of c.
func newNamespaceNetwork(t *testing.T, c *cluster) network {
	t.Helper()
	ns := namespaceNetwork{t}
	ip(t, "link", "add", "bridge", "address", bridgeMAC, "type", "bridge")
	ip(t, "addr", "add", bridgeAddr+"/24", "dev", "bridge")
	ip(t, "link", "set", "bridge", "up")
	c.seeds = nil
	for i, n := range c.nodes {
		n.host = ns.addr(i)
		c.seeds = append(c.seeds, n.gossipAddr())
		ns.install(n, i)
	}
	return ns
}

// install makes a node start in its own network namespace. A wrapper shell waits for a line on stdin before it starts
// the node, because the namespace must be configured first.
func (ns namespaceNetwork) install(n *node, i int) {
	var gate io.WriteCloser
	n.wrap = func(cmd *exec.Cmd) {
		cmd.Args = append([]string{"sh", "-c", `read -r line; exec "$@"`, "sh"}, cmd.Args...)
		cmd.Path = "/bin/sh"
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
		var err error
		if gate, err = cmd.StdinPipe(); err != nil {
			ns.t.Fatal(err)
		}
	}
	n.onStart = func(n *node) {
		pid, link := strconv.Itoa(n.cmd.Process.Pid), ns.link(i)
		ip(ns.t, "link", "add", link, "type", "veth", "peer", "name", "eth0", "address", ns.mac(i), "netns", pid)
		ip(ns.t, "link", "set", link, "master", "bridge", "up")
		ns.runIP(n, "addr", "add", ns.addr(i)+"/24", "dev", "eth0")
		ns.runIP(n, "link", "set", "eth0", "up")
		ns.runIP(n, "link", "set", "lo", "up")
		if _, err := io.WriteString(gate, "\n"); err != nil {
			ns.t.Fatal(err)
		}
	}
}

// unplug removes the link of node i, so that nothing reaches or leaves the node until its next start.
func (ns namespaceNetwork) unplug(i int) {
	ns.t.Helper()
	ip(ns.t, "link", "del", ns.link(i))
}

// runIP runs the ip command in a node's namespace.
func (ns namespaceNetwork) runIP(n *node, args ...string) {
	ns.t.Helper()
	runOrSkip(ns.t, "nsenter", append([]string{"-t", strconv.Itoa(n.cmd.Process.Pid), "-n", "ip"}, args...)...)
}

// blackholeMAC is an unused MAC address, so packets sent to it are dropped.
const blackholeMAC = "02:00:00:00:00:99"

func (ns namespaceNetwork) cut(from *node, to ...*node) {
	ns.t.Helper()
	for _, n := range to {
		ns.runIP(from, "neigh", "replace", n.host, "lladdr", blackholeMAC, "dev", "eth0", "nud", "permanent")
	}
}

func (ns namespaceNetwork) heal(from *node, to ...*node) {
	ns.t.Helper()
	for _, n := range to {
		ns.runIP(from, "neigh", "del", n.host, "dev", "eth0")
	}
}
