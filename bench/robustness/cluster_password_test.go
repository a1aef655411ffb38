package robustness

import (
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/client"
)

// What protects a cluster is the same at every node, from its first answer on: a node
// takes the password that the others have, whatever it was started with before.
func TestClusterHasOnePassword(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.pass = "s3cret"
	c.start(c.nodes...)
	c.nodes[0].order("SET", "secret", "x")

	late := c.add()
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
	if got := late.order("GET", "secret"); got != "x" {
		t.Errorf("with the password: %q", got)
	}
	if !strings.Contains(late.stdout.String(), "--askpass") {
		t.Errorf("the greeting says nothing of the password:\n%s", late.stdout.String())
	}

	other := c.add()
	other.pass = "wr0ng"
	other.refused("the cluster has another password", "CONFIG SET requirepass")
	if st := late.view(); len(st.Nodes) != 3 {
		t.Errorf("the node that was refused is a member: %+v", st.Nodes)
	}

	away := c.nodes[1]
	away.terminate()
	late.order("CONFIG", "SET", "requirepass", "n3w")
	away.pass = "s3cret"
	c.pass = "n3w"
	away.refused("the cluster has another password", "leave that flag out")
	away.noPass = true
	c.start(away)
	for _, n := range []*node{c.nodes[0], late, away} {
		if got := n.order("GET", "secret"); got != "x" {
			t.Errorf("%s, with the new password: %q", n.name, got)
		}
		for _, pass := range []string{"", "s3cret", "wr0ng"} {
			if v, err := askAs(n, pass, "GET", "secret"); err != nil || v.Kind != client.Error {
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
func (n *node) refused(words ...string) {
	n.c.t.Helper()
	n.start()
	if code := n.exitCode(n.c.t); code != 1 {
		n.c.t.Errorf("%s: exit code %d", n.name, code)
	}
	lines := strings.Split(strings.TrimSpace(n.stderr.String()), "\n")
	if last := lines[len(lines)-1]; !strings.HasPrefix(last, "troupe: ") || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(last, w) }) {
		n.c.t.Errorf("%s wrote:\n%s\nwant a line with %q", n.name, n.stderr.String(), words)
	}
}

// askAs sends one command after AUTH with a password, if there is one.
func askAs(n *node, pass string, args ...string) (client.Value, error) {
	c, err := client.Dial(n.addr(), hangLimit)
	if err != nil {
		return client.Value{}, err
	}
	defer c.Close()
	if pass != "" {
		if _, err := c.Do(hangLimit, "AUTH", pass); err != nil {
			return client.Value{}, err
		}
	}
	return c.Do(hangLimit, args...)
}
