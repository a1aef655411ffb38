package nodeauth

import (
	"slices"
	"sync"
)

// maxSecrets is the number of secrets that a node accepts during a rotation.
const maxSecrets = 2

// maxCatchUpSecrets is the number of secrets that a node accepts while it makes up for missed steps of a rotation.
const maxCatchUpSecrets = 2 * maxSecrets

// sharedValues is the state that all copies of a Secret share.
type sharedValues struct {
	mu        sync.Mutex
	values    []string // replaced, but never modified
	followers []*follower
}

// follower holds the arguments of a call to Follow.
type follower struct {
	purpose Purpose
	apply   func(keys [][]byte)
}

func (s Secret) values() []string {
	if s.shared == nil {
		return []string{processSecret()}
	}
	s.shared.mu.Lock()
	defer s.shared.mu.Unlock()
	return s.shared.values
}

// Rotating reports whether the node accepts a second secret.
func (s Secret) Rotating() bool { return len(s.values()) > 1 }

// Equal reports whether both have the same values in the same order.
func (s Secret) Equal(other Secret) bool { return slices.Equal(s.values(), other.values()) }

// OnDisk returns the secret that the node would use after a restart. That is s itself unless it came from a file.
func (s Secret) OnDisk() (Secret, error) {
	if s.reread == nil {
		return s, nil
	}
	return s.reread()
}

// StepsTo returns the two intermediate states of a rotation from s to next. Both add the first value of next to the
// values of s, but only the second signs with it. ok is false if they would exceed maxCatchUpSecrets.
func (s Secret) StepsTo(next Secret) (accepting, signing Secret, ok bool) {
	values, first := slices.Clone(s.values()), next.values()[0]
	if !slices.Contains(values, first) {
		values = append(values, first)
	}
	i := slices.Index(values, first)
	accepting.shared = &sharedValues{values: values}
	signing.shared = &sharedValues{values: slices.Concat([]string{first}, values[:i], values[i+1:])}
	return accepting, signing, len(values) <= maxCatchUpSecrets
}

// Adopt gives s, which must not be the zero value, the values of next. Open connections are not affected.
func (s Secret) Adopt(next Secret) {
	values := next.values()
	s.shared.mu.Lock()
	defer s.shared.mu.Unlock()
	s.shared.values = values
	for _, f := range s.shared.followers {
		f.apply(deriveKeys(values, f.purpose))
	}
}

// Follow calls apply with the result of Keys, now and after each Adopt, until stop is called. apply returns before any
// handshake uses the new values, and it must not use the Secret.
func (s Secret) Follow(purpose Purpose, apply func(keys [][]byte)) (stop func()) {
	shared, f := s.shared, &follower{purpose, apply}
	if shared == nil {
		shared = &sharedValues{values: s.values()}
	}
	shared.mu.Lock()
	defer shared.mu.Unlock()
	shared.followers = append(shared.followers, f)
	apply(deriveKeys(shared.values, purpose))
	return func() {
		shared.mu.Lock()
		defer shared.mu.Unlock()
		shared.followers = slices.DeleteFunc(shared.followers, func(other *follower) bool { return other == f })
	}
}
