package dump

import (
	"errors"
	"fmt"
	"math/bits"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// slotsProperty is the auxiliary field of an RDB file that lists the slots of a partial snapshot. A file without it
// covers all slots. Redis ignores it.
const slotsProperty = "troupe-slots"

// SlotSet is a set of hash slots. The zero value is empty.
type SlotSet [topology.SlotCount / 64]uint64

// ParseSlotSet parses a comma-separated list of slots and inclusive ranges, such as 0-1023,5000. The empty string is
// the empty set.
func ParseSlotSet(text string) (*SlotSet, error) {
	s := &SlotSet{}
	if text == "" {
		return s, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		from, to, isRange := strings.Cut(strings.TrimSpace(part), "-")
		if !isRange {
			to = from
		}
		first, firstErr := strconv.Atoi(from)
		last, lastErr := strconv.Atoi(to)
		if errors.Join(firstErr, lastErr) != nil || first > last || last >= topology.SlotCount {
			return nil, fmt.Errorf("%.40q is not a slot from 0 to %d, or a range of slots such as 0-1023",
				part, topology.SlotCount-1)
		}
		s.Add(first, last-first+1)
	}
	return s, nil
}

// Add adds the slots [first, first+count).
func (s *SlotSet) Add(first, count int) {
	for slot := first; slot < first+count; slot++ {
		s[slot/64] |= 1 << (slot % 64)
	}
}

// Has reports whether the set contains slot.
func (s *SlotSet) Has(slot int) bool {
	return slot < topology.SlotCount && s[slot/64]&(1<<(slot%64)) != 0
}

// Len returns the number of slots in the set.
func (s *SlotSet) Len() (n int) {
	for _, word := range s {
		n += bits.OnesCount64(word)
	}
	return n
}

// String returns the set in the format of ParseSlotSet.
func (s *SlotSet) String() string {
	var ranges []string
	for slot := 0; slot < topology.SlotCount; slot++ {
		if !s.Has(slot) {
			continue
		}
		text, first := strconv.Itoa(slot), slot
		for s.Has(slot + 1) {
			slot++
		}
		if slot > first {
			text += "-" + strconv.Itoa(slot)
		}
		ranges = append(ranges, text)
	}
	return strings.Join(ranges, ",")
}

// PartialSlots returns the slots that a partial snapshot covers, or nil if the snapshot covers the whole cluster. If
// the list is malformed, the result is the empty set, so that the file is never mistaken for a complete one.
func PartialSlots(summary *rdb.Summary) *SlotSet {
	text, partial := summary.Properties[slotsProperty]
	if !partial {
		return nil
	}
	if s, err := ParseSlotSet(text); err == nil {
		return s
	}
	return &SlotSet{}
}

// AddAll adds the slots of another set.
func (s *SlotSet) AddAll(other *SlotSet) {
	for i := range s {
		s[i] |= other[i]
	}
}
