package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
)

// State is what a cluster stores in its catalog rather than in its shards. Values are byte slices because JSON strings
// cannot hold arbitrary bytes.
type State struct {
	Functions   [][]byte          `json:"functions,omitempty"`    // the source code of each library
	Settings    map[string][]byte `json:"settings,omitempty"`     // those that differ from their defaults
	Users       [][]byte          `json:"users,omitempty"`        // lines of ACL LIST, with password hashes
	KeyPatterns []byte            `json:"key_patterns,omitempty"` // see topology.DecodeKeyPatterns
}

// StateRef names a stored State.
type StateRef struct {
	Blob   Blob   `json:"blob"`
	Digest string `json:"digest"` // see State.Digest
}

// maxStateBytes limits the JSON text of a State.
const maxStateBytes = 32 << 20

// Digest returns a hash of the state, which shows whether it must be written again.
func (s *State) Digest() string {
	hash := sha256.New()
	_ = json.NewEncoder(hash).Encode(s) // Neither the encoding of these types nor the hash can fail.
	return fmt.Sprintf("%x", hash.Sum(nil)[:16])
}

// WriteState stores a state for the manifest with the given number.
func (a *Archive) WriteState(ctx context.Context, manifest uint64, s *State) (StateRef, error) {
	w := a.newBlobWriter(ctx, StateBlob, manifest, 0)
	blob, err := w.finish(writeJSON(w, s, maxStateBytes))
	return StateRef{blob, s.Digest()}, err
}

// State returns the state that a manifest names.
func (a *Archive) State(ctx context.Context, m *Manifest) (*State, error) {
	blob := m.State.Blob
	if blob.Size > maxStateBytes {
		return nil, &ObjectError{ManifestName(m.Number), errMalformed}
	}
	var stored bytes.Buffer
	for i := range blob.parts() {
		part, err := a.getPart(ctx, blob, i)
		if err != nil {
			return nil, err
		}
		stored.Write(part)
	}
	s := &State{}
	if err := readJSON(&stored, s, maxStateBytes); err != nil {
		return nil, &ObjectError{blob.partName(0), err}
	}
	return s, nil
}
