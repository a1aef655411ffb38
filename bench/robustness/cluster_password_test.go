package robustness

import (
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// TestClusterSharesOnePassword checks that every node enforces the cluster's password, starting with its first reply. A
// node that joins without a password adopts the cluster's, and one that has a different password is rejected.
func TestClusterSharesOnePassword(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.pass = "s3cret"
	c.start(c.nodes...)
	c.nodes[0].mustDo("SET", "secret", "x")

	late := c.addNode()
	late.noPass = true
	late.start()
	first := connect(t, late) // the node's first client
	c.await("a reply other than LOADING", func() string {
		if got := do(t, first, "GET", "secret"); strings.HasPrefix(got, "-LOADING") {
			return got
		} else if !strings.HasPrefix(got, "-NOAUTH") {
			t.Fatalf("a node that joined without a password replied %s, want NOAUTH", got)
		}
		return ""
	})
	late.awaitStart()
	if got := late.mustDo("GET", "secret"); got != "x" {
		t.Errorf("with the password: %q", got)
	}
	if !strings.Contains(late.stdout.String(), "--askpass") {
		t.Errorf("the startup banner does not mention the password:\n%s", late.stdout.String())
	}

	other := c.addNode()
	other.pass = "wr0ng"
	other.expectStartupFailure("does not match the cluster's password", "CONFIG SET requirepass")
	if st := late.mustStatus(); len(st.Nodes) != 3 {
		t.Errorf("the rejected node is a member: %+v", st.Nodes)
	}

	restarted := c.nodes[1]
	restarted.terminate()
	late.mustDo("CONFIG", "SET", "requirepass", "n3w")
	restarted.pass = "s3cret"
	c.pass = "n3w"
	restarted.expectStartupFailure("does not match the cluster's password", "omit the flag")
	restarted.noPass = true
	c.start(restarted)
	for _, n := range []*node{c.nodes[0], late, restarted} {
		if got := n.mustDo("GET", "secret"); got != "x" {
			t.Errorf("%s, with the new password: %q", n.name, got)
		}
		for _, pass := range []string{"", "s3cret", "wr0ng"} {
			if v, err := doWithPassword(n, pass, "GET", "secret"); err != nil || v.Kind != client.Error {
				t.Errorf("%s accepted password %q: %s %v", n.name, pass, v.Format(), err)
			}
		}
	}
	for _, n := range c.nodes {
		for _, secret := range []string{"s3cret", "wr0ng", "n3w"} {
			if strings.Contains(n.stdout.String()+n.stderr.String(), secret) {
				t.Errorf("%s printed the password %s", n.name, secret)
			}
		}
	}
}

// expectStartupFailure starts a node that must exit with code 1. Its last line of output must be an error that contains
// every string in mentions.
func (n *node) expectStartupFailure(mentions ...string) {
	n.c.t.Helper()
	n.start()
	if code := n.exitCode(n.c.t); code != 1 {
		n.c.t.Errorf("%s: exit code %d", n.name, code)
	}
	lines := strings.Split(strings.TrimSpace(n.stderr.String()), "\n")
	if last := lines[len(lines)-1]; !strings.HasPrefix(last, "troupe: ") ||
		slices.ContainsFunc(mentions, func(w string) bool { return !strings.Contains(last, w) }) {
		n.c.t.Errorf("%s printed:\n%s\nwant a final line containing %q", n.name, n.stderr.String(), mentions)
	}
}

// doWithPassword sends one command on a new connection, after AUTH if pass is not empty.
func doWithPassword(n *node, pass string, args ...string) (client.Value, error) {
	c, err := client.Dial(n.addr(), replyTimeout)
	if err != nil {
		return client.Value{}, err
	}
	defer c.Close()
	if pass != "" {
		if _, err := c.Do(replyTimeout, "AUTH", pass); err != nil {
			return client.Value{}, err
		}
	}
	return c.Do(replyTimeout, args...)
}
