package catalog

// Machine adapts a State to the state machine interface of package consensus.
type Machine struct {
	State *State
	// Done, if not nil, is called with the result of each entry.
	Done func(index uint64, r Result)
}

// Apply applies an entry and passes its result to Done.
func (m *Machine) Apply(index uint64, data []byte) {
	r := m.State.Apply(index, data)
	if m.Done != nil {
		m.Done(index, r)
	}
}

// Snapshot returns the encoded state.
func (m *Machine) Snapshot() []byte { return m.State.Snapshot() }

// Restore replaces the state with one that Snapshot returned.
func (m *Machine) Restore(data []byte) error { return m.State.Restore(data) }
