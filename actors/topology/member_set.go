package topology

import "slices"

// MemberSet is an ordered set of members, followed by zero values. It is an array so that an Assignment can be copied
// and compared. It has room for twice the largest replication factor, because a shard's old replicas are kept until
// their replacements are in sync.
type MemberSet [2 * MaxReplicationFactor]MemberNumber

// NewMemberSet returns the set of the given members, in the order of their first occurrence. It ignores 0, and the
// members that do not fit.
func NewMemberSet(members ...MemberNumber) (s MemberSet) {
	size := 0
	for _, n := range members {
		if n != 0 && size < len(s) && !s.Contains(n) {
			s[size] = n
			size++
		}
	}
	return s
}

// Len returns the number of members.
func (s MemberSet) Len() int {
	if size := slices.Index(s[:], 0); size >= 0 {
		return size
	}
	return len(s)
}

// Members returns the members in order.
func (s MemberSet) Members() []MemberNumber { return s[:s.Len()] }

// Contains reports whether member n is in the set.
func (s MemberSet) Contains(n MemberNumber) bool { return n != 0 && slices.Contains(s[:], n) }

// With returns the set with the given members added at the end.
func (s MemberSet) With(members ...MemberNumber) MemberSet {
	return NewMemberSet(append(s.Members(), members...)...)
}

// Without returns the set with member n removed.
func (s MemberSet) Without(n MemberNumber) MemberSet {
	return s.Filter(func(other MemberNumber) bool { return other != n })
}

// Filter returns the set of the members that satisfy keep.
func (s MemberSet) Filter(keep func(MemberNumber) bool) (kept MemberSet) {
	size := 0
	for _, n := range s {
		if n != 0 && keep(n) {
			kept[size] = n
			size++
		}
	}
	return kept
}
