package membership

import (
	"errors"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/nodeauth"
)

func TestClustersNeverMerge(t *testing.T) {
	t.Parallel()
	base := freeBasePort(t)
	var output logs
	startNode := func(name, cluster, clusterID string) *Membership {
		c := testConfig(t, base, name)
		c.Cluster, c.ClusterID, c.Logger = cluster, clusterID, output.logger()
		return start(t, c)
	}
	blue1, blue2 := startNode("a", "blue", id("1")), startNode("b", "blue", id("2"))
	red := startNode("c", "red", "")
	expectRefusal := func(from, to *Membership, phrases ...string) {
		t.Helper()
		before := to.Stats().Refused
		err := from.Join([]string{to.addr()})
		var refusal *Refusal
		if !errors.As(err, &refusal) {
			t.Fatalf("%s joining %s: got %v, want a refusal", from.conf.Name, to.conf.Name, err)
		}
		for _, phrase := range phrases {
			if !strings.Contains(err.Error(), phrase) {
				t.Errorf("%q does not contain %q", err, phrase)
			}
		}
		eventually(t, "the other side also refuses", func() bool { return to.Stats().Refused > before })
	}
	expectRefusal(blue2, blue1,
		`belongs to cluster "blue" (id `+id("1")+`), but this node belongs to "blue" (id `+id("2")+`)`)
	expectRefusal(red, blue1, `belongs to cluster "blue" (id `+id("1"), `this node belongs to "red" (no id yet)`)
	// A node without a cluster ID can join either cluster, but is then refused by the other.
	joiner := startNode("d", "blue", "")
	join(t, joiner, blue1)
	awaitView(t, blue1, "d", aliveView(joiner))
	expectRefusal(joiner, blue2, id("1"), id("2"))
	if err := joiner.SetClusterID(id("2")); err == nil {
		t.Error("SetClusterID accepted an ID that differs from the other members'")
	}
	if err := joiner.SetClusterID(id("1")); err != nil {
		t.Error(err)
	}
	eventually(t, "a learns d's cluster ID", func() bool {
		for _, m := range blue1.Members() {
			if m.Name == "d" {
				return m.ClusterID == id("1")
			}
		}
		return false
	})
	for _, m := range []*Membership{blue2, red} {
		if n := len(m.Members()); n != 1 {
			t.Errorf("%s knows %d members, want 1", m.conf.Name, n)
		}
	}
	if !strings.Contains(output.String(), "clusters cannot be merged") {
		t.Error("the log does not explain the refusals")
	}
}

func newSecret(t *testing.T) nodeauth.Secret {
	t.Helper()
	secret, err := nodeauth.Default(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	return secret
}

// TestSecretMismatch verifies that when the secrets differ, each node's error or log includes the path of its secret
// file.
func TestSecretMismatch(t *testing.T) {
	t.Parallel()
	base := freeBasePort(t)
	startNode := func(name string) (*Membership, *logs) {
		c := testConfig(t, base, name)
		output := &logs{}
		c.Secret, c.Logger = newSecret(t), output.logger()
		return start(t, c), output
	}
	member, logged := startNode("a")
	outsider, _ := startNode("b")
	err := outsider.Join([]string{member.addr()})
	if !errors.Is(err, nodeauth.ErrMismatch) || !strings.Contains(err.Error(), outsider.conf.Secret.String()) {
		t.Errorf("got %v, want a mismatch that names the file", err)
	}
	eventually(t, "the member logs its secret file", func() bool {
		return strings.Contains(logged.String(), member.conf.Secret.String())
	})
}
