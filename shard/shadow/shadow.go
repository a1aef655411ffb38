package shadow

import (
	"fmt"
	"math"

	"github.com/troupedb/troupe/shard/keyspace"
)

const (
	// few keys are all compared after each command, more of them after each allEvery; else
	// those are that the record is about.
	few      = 64
	allEvery = 512
	// short is how many elements, or bytes, values have that are compared so often.
	short = 256
)

// Shadow implements engine.Recorder.
type Shadow struct {
	makers   *keyspace.Makers
	fail     func(string)
	ks, copy *keyspace.Keyspace
	recorder *keyspace.Recorder
	in       *keyspace.Import
	records  int
	failed   bool
}

// New returns a shadow that tells fail of the first difference.
func New(makers *keyspace.Makers, fail func(string)) *Shadow {
	return &Shadow{makers: makers, fail: fail}
}

// Follow implements engine.Recorder.
func (s *Shadow) Follow(ks *keyspace.Keyspace) {
	if s.ks != nil {
		s.recorder.Close()
		s.copy.Close()
	}
	_, _, seed := ks.Origin()
	s.ks, s.copy = ks, ks.Successor(seed)
	s.copy.Advance(ks.Now())
	s.recorder, s.in = keyspace.NewRecorder(ks), keyspace.NewImport(s.copy, s.makers)
	s.recorder.PatchFrom = 1 // so that all changes of small collections check patches
}

// Done implements engine.Recorder.
func (s *Shadow) Done() {
	if s.failed || s.ks == nil {
		return
	}
	var about []keyspace.Key
	s.recorder.Touched(func(k *keyspace.Key) { about = append(about, *k) })
	record := s.recorder.Cut()
	if len(record) > 0 {
		if err := s.in.Apply(record); err != nil {
			s.differ(err.Error())
			return
		}
		s.in.Finish()
	}
	keys := 0
	for db := range keyspace.Databases {
		keys += s.ks.Len(db)
	}
	if s.records++; keys <= few || s.records%allEvery == 0 {
		s.differ(s.ks.Differences(s.copy, short))
		return
	}
	for i := range about {
		s.differ(s.ks.Difference(s.copy, &about[i], short))
	}
}

// Compare compares all keys, and all of them.
func (s *Shadow) Compare() {
	if s.Done(); !s.failed && s.ks != nil {
		s.differ(s.ks.Differences(s.copy, math.MaxInt))
	}
}

func (s *Shadow) differ(how string) {
	if how != "" && !s.failed {
		s.failed = true
		s.fail(fmt.Sprintf("a copy of the shard that was given all records is not equal to it: %s", how))
	}
}
