package shadow

import (
	"fmt"
	"math"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/shard/keyspace"
)

const (
	// A shard with at most compareAllBelow keys is compared in full after every command. A larger shard is compared in
	// full every compareAllInterval commands; in between, only the changed keys are compared.
	compareAllBelow    = 64
	compareAllInterval = 512
	// maxComparedLen is the number of elements or bytes above which Done compares a value only by its length.
	maxComparedLen = 256
)

// Shadow implements engine.Shadow.
type Shadow struct {
	makers   *keyspace.Makers
	fail     func(string)
	ks, copy *keyspace.Keyspace
	recorder *keyspace.Recorder
	importer *keyspace.Import
	records  int
	failed   bool
}

// New returns a Shadow that calls fail with the first difference that it finds.
func New(makers *keyspace.Makers, fail func(string)) *Shadow {
	return &Shadow{makers: makers, fail: fail}
}

// Follow implements engine.Shadow.
func (s *Shadow) Follow(ks *keyspace.Keyspace) {
	if s.ks != nil {
		s.recorder.Close()
		s.copy.Close()
	}
	_, _, seed := ks.Params()
	s.ks, s.copy = ks, ks.NewReplacement(seed)
	s.copy.Advance(ks.Now())
	s.recorder, s.importer = keyspace.NewRecorder(ks), keyspace.NewImport(s.copy, s.makers)
	s.recorder.MinPatchBytes = 1 // so that every change to a small collection exercises patches
}

// Done implements engine.Shadow.
func (s *Shadow) Done() {
	if s.failed || s.ks == nil {
		return
	}
	var touched []keyspace.Key
	s.recorder.EachTouched(func(k *keyspace.Key) { touched = append(touched, *k) })
	record := s.recorder.Drain()
	if len(record) > 0 {
		if err := s.importer.Apply(record); err != nil {
			s.report(err.Error())
			return
		}
		s.importer.Finish()
	}
	// The records carry the key patterns (key-patterns.md, invariant 3).
	if invariants.Enabled && s.copy.KeyPatterns().Encode() != s.ks.KeyPatterns().Encode() {
		s.report("the key patterns differ")
	}
	keys := 0
	for db := range keyspace.Databases {
		keys += s.ks.Len(db)
	}
	if s.records++; keys <= compareAllBelow || s.records%compareAllInterval == 0 {
		s.report(s.ks.FirstDifference(s.copy, maxComparedLen))
		return
	}
	for i := range touched {
		s.report(s.ks.Difference(s.copy, &touched[i], maxComparedLen))
	}
}

// Compare compares the full values of all keys.
func (s *Shadow) Compare() {
	s.Done()
	if !s.failed && s.ks != nil {
		s.report(s.ks.FirstDifference(s.copy, math.MaxInt))
	}
}

func (s *Shadow) report(diff string) {
	if diff != "" && !s.failed {
		s.failed = true
		s.fail(fmt.Sprintf("shadow copy built from the shard's records differs from the shard: %s", diff))
	}
}
