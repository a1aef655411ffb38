package catalog

import (
	"bytes"
	"errors"
	"math/bits"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// This file chooses one value for each cluster-wide setting from those that the data nodes name in their flags or
// files. A setting without a chosen value has its default, and CONFIG SET overrides either.
//
//  1. A value that more than half of the data nodes name is chosen. One misconfigured node therefore changes nothing,
//     and one dead node does not hold up a change.
//  2. A chosen value is given up when the last node that named it comes back without it, or when more than half of the
//     data nodes have. In the first case, the oldest value that is still named replaces it.
//  3. Otherwise a chosen value stays, even if all nodes that named it leave, so that replacing nodes changes nothing.

// configuredValue is a value that data nodes name for a setting. Each setting has at most one chosen value, and a value
// that is not chosen is named by at least one member.
type configuredValue struct {
	setting
	chosen  bool
	namedBy memberBitmap
	// droppedBy holds the members that once named this chosen value, and now name none for the setting.
	droppedBy memberBitmap
	// lastLeft is the name of the last member that left while it named the value. It identifies the restart of a node
	// without a disk, which leaves and then joins as a new member.
	lastLeft string
}

// memberBitmap is a set of any number of members.
type memberBitmap [MaxMembers/8 + 1]byte

func (b *memberBitmap) has(n topology.MemberNumber) bool { return b[n/8]&(1<<(n%8)) != 0 }

func (b *memberBitmap) set(n topology.MemberNumber, included bool) {
	if b.has(n) != included {
		b[n/8] ^= 1 << (n % 8)
	}
}

func (b *memberBitmap) count() (n uint32) {
	for _, part := range b {
		n += uint32(bits.OnesCount8(part))
	}
	return n
}

// configuredValues holds the values of all settings, oldest first.
type configuredValues []configuredValue

// with returns a copy in which member m names exactly the given settings. It applies the first case of rule 2.
func (values configuredValues) with(m *Member, named []*troupev1.CatalogSetting) configuredValues {
	if m.Witness {
		return values.without(m)
	}
	next, own := slices.Clone(values), map[string]string{}
	for _, e := range named {
		given := setting{string(e.GetName()), string(e.GetValue())}
		own[given.name] = given.value
		if !slices.ContainsFunc(next, func(v configuredValue) bool { return v.setting == given }) {
			next = append(next, configuredValue{setting: given})
		}
	}
	givenUp := map[string]bool{}
	for i := range next {
		v := &next[i]
		namedBefore := v.namedBy.has(m.Number)
		if v.lastLeft != "" && v.lastLeft == m.Name {
			namedBefore, v.lastLeft = true, ""
		}
		value, namesAny := own[v.name]
		v.namedBy.set(m.Number, namesAny && value == v.value)
		v.droppedBy.set(m.Number, v.chosen && !namesAny && (namedBefore || v.droppedBy.has(m.Number)))
		if v.chosen && namedBefore && v.namedBy.count() == 0 {
			v.chosen, givenUp[v.name] = false, true
		}
	}
	next = next.pruned()
	for i := range next {
		if v := &next[i]; givenUp[v.name] {
			v.chosen, givenUp[v.name] = true, false
		}
	}
	return next
}

// without returns a copy in which m is no longer a data node.
func (values configuredValues) without(m *Member) configuredValues {
	next := slices.Clone(values)
	for i := range next {
		v := &next[i]
		if v.namedBy.has(m.Number) {
			v.lastLeft = m.Name
		}
		v.namedBy.set(m.Number, false)
		v.droppedBy.set(m.Number, false)
	}
	return next.pruned()
}

// pruned deletes, in place, the values that are neither chosen nor named.
func (values configuredValues) pruned() configuredValues {
	return slices.DeleteFunc(values, func(v configuredValue) bool { return !v.chosen && v.namedBy.count() == 0 })
}

// size returns an upper bound for the bytes that the values take in a snapshot.
func (values configuredValues) size() (size int) {
	for i := range values {
		size += len(values[i].name) + len(values[i].value) + configuredOverhead
	}
	return size
}

// hasRoomFor reports whether the catalog can store the settings that m names. The number of a new member is 0.
func (s *State) hasRoomFor(m *Member, named []*troupev1.CatalogSetting) bool {
	return len(named) <= MaxSettings && s.configured.with(m, named).size() <= maxConfiguredBytes
}

// setConfigured applies the decisions of majorities to next, which it takes ownership of, and stores the result. It
// reports whether anything has changed.
func (s *State) setConfigured(next configuredValues) bool {
	half, hasMajority := s.dataNodes()/2, map[string]bool{}
	for i := range next {
		if next[i].namedBy.count() > half {
			hasMajority[next[i].name] = true
		}
	}
	for i := range next {
		v := &next[i]
		v.chosen = v.namedBy.count() > half || v.chosen && !hasMajority[v.name] && v.droppedBy.count() <= half
		if !v.chosen {
			v.droppedBy = memberBitmap{}
		}
	}
	next = next.pruned()
	if slices.Equal(next, s.configured) {
		return false
	}
	if len(next) == 0 {
		next = nil // This matches a state that was restored from a snapshot.
	}
	s.configured, s.settingsEpoch = next, s.epoch+1
	return true
}

// forgetUnnamed gives up the chosen value of a setting if no member names it, and reports whether it did.
func (s *State) forgetUnnamed(name string) bool {
	return s.setConfigured(slices.DeleteFunc(slices.Clone(s.configured), func(v configuredValue) bool {
		return v.name == name && v.namedBy.count() == 0
	}))
}

// AddConfigured adds the settings that the member names, as name-value pairs, to a bootstrap entry or a join entry.
func AddConfigured(e *Entry, pairs []string) {
	if bootstrap := e.GetBootstrap(); bootstrap != nil {
		bootstrap.Configured = encodeSettings(pairs)
	} else {
		e.GetJoin().Configured = encodeSettings(pairs)
	}
}

// NewConfigure returns an entry that replaces the settings that a running member names, given as name-value pairs.
func NewConfigure(id topology.IncarnationID, pairs []string) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Configure{Configure: &troupev1.CatalogConfigure{
		IncarnationId: uint32(id), Configured: encodeSettings(pairs),
	}}}
}

func (s *State) applyConfigure(e *troupev1.CatalogConfigure) Result {
	m := s.find(func(m *Member) bool { return m.Incarnation != 0 && uint32(m.IncarnationID) == e.GetIncarnationId() })
	switch {
	case m == nil:
		return refuse(StaleIncarnation)
	case !s.hasRoomFor(m, e.GetConfigured()):
		return refuse(TooManySettings)
	}
	return Result{Changed: s.setConfigured(s.configured.with(m, e.GetConfigured()))}
}

// ChosenSetting is the value of a setting that the cluster has chosen from its nodes' flags and files.
type ChosenSetting struct {
	Name, Value string
	Unnamed     bool // all nodes that named the value have left
	droppedBy   memberBitmap
}

// DroppedBy reports whether member n once named the value, and now names none for the setting.
func (c *ChosenSetting) DroppedBy(n topology.MemberNumber) bool { return c.droppedBy.has(n) }

// ChosenSettings returns the chosen values. A change to them advances SettingsEpoch.
func (s *State) ChosenSettings() (chosen []ChosenSetting) {
	for i := range s.configured {
		if v := &s.configured[i]; v.chosen {
			chosen = append(chosen, ChosenSetting{v.name, v.value, v.namedBy.count() == 0, v.droppedBy})
		}
	}
	return chosen
}

func (values configuredValues) encode() (e []*troupev1.CatalogConfiguredValue) {
	trim := func(b *memberBitmap) []byte { return bytes.TrimRight(b[:], "\x00") }
	for i := range values {
		v := &values[i]
		e = append(e, &troupev1.CatalogConfiguredValue{
			Setting: &troupev1.CatalogSetting{Name: []byte(v.name), Value: []byte(v.value)}, Chosen: v.chosen,
			NamedBy: trim(&v.namedBy), DroppedBy: trim(&v.droppedBy), LastLeft: []byte(v.lastLeft),
		})
	}
	return e
}

func decodeConfigured(encoded []*troupev1.CatalogConfiguredValue) (values configuredValues) {
	for _, e := range encoded {
		v := configuredValue{
			setting: setting{string(e.GetSetting().GetName()), string(e.GetSetting().GetValue())},
			chosen:  e.GetChosen(), lastLeft: string(e.GetLastLeft()),
		}
		copy(v.namedBy[:], e.GetNamedBy())
		copy(v.droppedBy[:], e.GetDroppedBy())
		values = append(values, v)
	}
	return values
}

func (values configuredValues) check() error {
	chosen := map[string]bool{}
	for i := range values {
		v := &values[i]
		if v.chosen && chosen[v.name] || !v.chosen && v.namedBy.count() == 0 {
			return errors.New("invalid choice of a configured setting")
		}
		chosen[v.name] = chosen[v.name] || v.chosen
	}
	if values.size() > maxConfiguredBytes {
		return errors.New("the configured settings are too large")
	}
	return nil
}
