package robustness

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

// withFlags makes the node's next processes start with additional flags.
func (n *node) withFlags(flags ...string) *node {
	n.wrap = func(cmd *exec.Cmd) { cmd.Args = append(cmd.Args, flags...) }
	return n
}

func (n *node) awaitOutputText(want string) {
	n.c.t.Helper()
	eventually(n.c.t, n.name+" to print "+want, func() bool {
		return strings.Contains(n.stdout.String()+n.stderr.String(), want)
	})
}

// awaitAccess waits until the cluster's password can read the key that the test has stored.
func (n *node) awaitAccess() {
	n.c.t.Helper()
	eventually(n.c.t, "access to "+n.name, func() bool {
		v, _ := n.do("GET", "kept")
		return string(v.Text) == "value"
	})
}

// TestResetAccess checks that a reset needs the cluster secret, applies to all nodes, is logged, and happens once.
func TestResetAccess(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := newCluster(t, 3, "--shards", "3")
	c.pass = "first"
	for _, n := range c.nodes {
		n.dir = t.TempDir()
	}
	members, n := c.nodes, c.nodes[2]
	c.start(members...)
	c.awaitBalanced(members...)
	n.mustDo("SET", "kept", "value")
	n.mustDo("ACL", "SETUSER", "app", "on", ">app")
	n.mustDo("ACL", "SETUSER", "default", "off")

	intruder := c.addNode().withFlags("--reset-access", "x", "--cluster-secret", "not-the-cluster-secret")
	intruder.start()
	intruder.awaitOutputText("secrets differ")
	intruder.kill()
	n.expectRevoked("first")

	n.terminate()
	c.pass = "second"
	c.start(n.withFlags("--reset-access", "one"))
	for _, member := range members {
		member.awaitAccess()
		member.awaitOutputText("access reset")
		member.expectRevoked("first")
	}
	n.mustDo("AUTH", "app", "app")

	c.awaitBalanced(members...)
	n.mustDo("ACL", "SETUSER", "default", "resetpass", ">third")
	n.pass, c.pass = "second", "third"
	n.terminate()
	c.start(n)
	n.awaitAccess()
	n.expectRevoked("second")

	// A lock-out does not prevent the recovery from a loss of quorum.
	n.mustDo("ACL", "SETUSER", "default", "off")
	for _, member := range members {
		member.kill()
	}
	c.pass, c.expectedError = "second", "data lost"
	n.withFlags("--reset-access", "two").start()
	eventually(t, "the recovery", func() bool {
		v, _ := n.do("TROUPE", "RECOVER", "YES")
		return v.Format() == "+OK" || strings.Contains(n.stdout.String(), "Stop:")
	})
	n.awaitStart()
	n.mustDo("ACL", "LIST")
}

// TestResetAccessAfterEachLockOut covers the ways to keep everybody out of an isolated node with a data directory.
func TestResetAccessAfterEachLockOut(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0, "--isolated")
	n := c.addNode()
	c.pass, n.dir = "password", t.TempDir()
	c.start(n)
	n.mustDo("SET", "kept", "value")
	for label, line := range map[string]string{
		"permissions": "ACL SETUSER default reset",
		"password":    "CONFIG SET requirepass forgotten",
		"limits":      "CONFIG SET maxclients 1 maxmemory-clients 1 client-output-buffer-limit normal_1_1_0",
	} {
		args := strings.Fields(line)
		args[len(args)-1] = strings.ReplaceAll(args[len(args)-1], "_", " ")
		_, _ = n.do(args...) // The change can close the connection.
		n.terminate()
		c.start(n.withFlags("--reset-access", label))
		n.awaitAccess()
		held := dial(t, n.addr())
		do(t, held, "AUTH", c.pass)
		n.awaitAccess()
		n.mustDo("COMMAND", "DOCS")
	}
}
