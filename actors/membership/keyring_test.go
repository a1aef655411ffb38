package membership

import (
	"reflect"
	"testing"

	"github.com/troupedb/troupe/actors/nodeauth"
)

func TestKeyringFollowsTheSecret(t *testing.T) {
	m := &Membership{conf: Config{Secret: newSecret(t)}, ctx: t.Context()}
	ring, a, b := m.newKeyring(), nodeauth.Generate()+"\n", nodeauth.Generate()+"\n"
	for step, text := range []string{a, a + b, b + a, b} {
		next, err := nodeauth.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		m.conf.Secret.Adopt(next)
		if !reflect.DeepEqual(ring.GetKeys(), next.Keys(nodeauth.GossipEncryption)) {
			t.Errorf("step %d: gossip uses other keys", step)
		}
	}
}
