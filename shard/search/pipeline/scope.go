package pipeline

import "github.com/troupedb/troupe/shard/search/call"

// A scope holds the properties of the rows before the first GROUPBY, or after one.
type scope struct {
	width int            // the number of slots
	names []string       // in the order of the reply
	slots map[string]int // the latest slot of each name
	// After LOAD *, othersSlot holds the names and values of the fields that are not in names.
	hasOthers  bool
	othersSlot int
	// If an expression needs expr.TermsProperty, it is in termsSlot.
	hasTerms  bool
	termsSlot int
}

func newScope() *scope { return &scope{slots: map[string]int{}} }

// reserve returns a new slot that has no name.
func (s *scope) reserve() int {
	s.width++
	return s.width - 1
}

func (s *scope) reserveTerms() int {
	if !s.hasTerms {
		s.hasTerms, s.termsSlot = true, s.reserve()
	}
	return s.termsSlot
}

// define gives a property a new slot.
func (s *scope) define(name string) int { return s.assign(name, s.reserve()) }

func (s *scope) assign(name string, slot int) int {
	if !s.has(name) {
		s.names = append(s.names, name)
	}
	s.slots[name] = slot
	return slot
}

func (s *scope) has(name string) bool {
	_, ok := s.slots[name]
	return ok
}

// collect reads a stream, and keeps the properties that belong in the reply.
func (s *scope) collect(r *run, in stream, format call.Format) (*Result, error) {
	var slots []int
	for _, name := range s.names {
		slots = append(slots, s.slots[name])
	}
	if s.hasOthers {
		slots = append(slots, s.othersSlot)
	}
	visible := make(Row, len(slots))
	rows, err := r.all(func() (Row, error) {
		row, err := in()
		if row == nil || err != nil {
			return nil, err
		}
		for i, slot := range slots {
			visible[i] = row[slot]
		}
		return visible, nil
	})
	return &Result{Total: r.total, Rows: rows, names: s.names, format: format}, err
}
