package robustness

import (
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/client"
)

// What protects a cluster is the same at every node, from its first answer on: a node
// takes the password that the others have, whatever it was started with before.
func TestClusterSharesOnePassword(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.pass = "s3cret"
	c.start(c.nodes...)
	c.nodes[0].mustDo("SET", "secret", "x")

	late := c.addNode()
	late.noPass = true
	late.start()
	first := connect(t, late) // the first client there is
	c.await("an answer of a node that serves", func() string {
		if got := do(t, first, "GET", "secret"); strings.HasPrefix(got, "-LOADING") {
			return got
		} else if !strings.HasPrefix(got, "-NOAUTH") {
			t.Fatalf("a node that joins without the password answers %s", got)
		}
		return ""
	})
	late.awaitStart()
	if got := late.mustDo("GET", "secret"); got != "x" {
		t.Errorf("with the password: %q", got)
	}
	if !strings.Contains(late.stdout.String(), "--askpass") {
		t.Errorf("the greeting says nothing of the password:\n%s", late.stdout.String())
	}

	other := c.addNode()
	other.pass = "wr0ng"
	other.expectStartupFailure("the cluster has another password", "CONFIG SET requirepass")
	if st := late.mustStatus(); len(st.Nodes) != 3 {
		t.Errorf("the node that was refused is a member: %+v", st.Nodes)
	}

	restarted := c.nodes[1]
	restarted.terminate()
	late.mustDo("CONFIG", "SET", "requirepass", "n3w")
	restarted.pass = "s3cret"
	c.pass = "n3w"
	restarted.expectStartupFailure("the cluster has another password", "leave that flag out")
	restarted.noPass = true
	c.start(restarted)
	for _, n := range []*node{c.nodes[0], late, restarted} {
		if got := n.mustDo("GET", "secret"); got != "x" {
			t.Errorf("%s, with the new password: %q", n.name, got)
		}
		for _, pass := range []string{"", "s3cret", "wr0ng"} {
			if v, err := doWithPassword(n, pass, "GET", "secret"); err != nil || v.Kind != client.Error {
				t.Errorf("%s answers who says %q: %s %v", n.name, pass, v.Format(), err)
			}
		}
	}
	for _, n := range c.nodes {
		for _, secret := range []string{"s3cret", "wr0ng", "n3w"} {
			if strings.Contains(n.stdout.String()+n.stderr.String(), secret) {
				t.Errorf("%s wrote the password %s", n.name, secret)
			}
		}
	}
}

// refused starts a node that must end at once, with one sentence.
func (n *node) expectStartupFailure(mentions ...string) {
	n.c.t.Helper()
	n.start()
	if code := n.exitCode(n.c.t); code != 1 {
		n.c.t.Errorf("%s: exit code %d", n.name, code)
	}
	lines := strings.Split(strings.TrimSpace(n.stderr.String()), "\n")
	if last := lines[len(lines)-1]; !strings.HasPrefix(last, "troupe: ") || slices.ContainsFunc(mentions, func(w string) bool { return !strings.Contains(last, w) }) {
		n.c.t.Errorf("%s wrote:\n%s\nwant a line with %q", n.name, n.stderr.String(), mentions)
	}
}

// askAs sends one command after AUTH with a password, if there is one.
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
