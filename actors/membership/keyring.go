package membership

import (
	"bytes"
	"context"
	"slices"

	"github.com/hashicorp/memberlist"
	"github.com/troupedb/troupe/actors/nodeauth"
)

// newKeyring returns the keys that encrypt gossip. The keyring is updated whenever the cluster secret changes, until
// the node shuts down.
func (m *Membership) newKeyring() *memberlist.Keyring {
	ring := &memberlist.Keyring{}
	stop := m.conf.Secret.Follow(nodeauth.GossipEncryption, func(keys [][]byte) { setKeys(ring, keys) })
	context.AfterFunc(m.ctx, stop)
	return ring
}

// setKeys makes ring encrypt with the first key and accept only the given ones. None of the calls can fail, because the
// keys have a valid length and the first is never removed.
func setKeys(ring *memberlist.Keyring, keys [][]byte) {
	_ = ring.AddKey(keys[0])
	_ = ring.UseKey(keys[0])
	// Keys are removed from the end, because RemoveKey shifts the later ones in a slice that memberlist may be reading.
	for _, old := range slices.Backward(ring.GetKeys()) {
		if !slices.ContainsFunc(keys, func(key []byte) bool { return bytes.Equal(key, old) }) {
			_ = ring.RemoveKey(old)
		}
	}
	for _, key := range keys[1:] {
		_ = ring.AddKey(key)
	}
}
