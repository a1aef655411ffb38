package timeseries

import (
	"bytes"
	"cmp"
	"slices"
	"unsafe"

	"github.com/troupedb/troupe/shard/data/aggregate"
	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/keyspace"
)

// rule aggregates the samples of its series, which is the source, into a destination.
type rule struct {
	ruleBucket
	aggregate.Buckets
	number      int64 // names the rule's part, and orders the rules of a series
	destination []byte
}

// ruleBucket aggregates the samples in one interval. A rule keeps its open bucket, which is the one with the source's
// last sample, and has not been stored in the destination yet.
type ruleBucket struct {
	start int64 // noBucket if the rule has not seen a sample
	aggregate.Accumulator
}

const noBucket = -1

func emptyBucket(start int64, f aggregate.Func) ruleBucket {
	return ruleBucket{start, aggregate.Accumulator{Func: f}}
}

// MaxRules limits the rules of a series.
const MaxRules = 1024

func newRule(destination []byte, f aggregate.Func, buckets aggregate.Buckets) rule {
	return rule{ruleBucket: emptyBucket(noBucket, f), Buckets: buckets, destination: destination}
}

// hasValue reports whether the bucket exists and has a result. Sums and counts have one even if no sample counts.
func (b *ruleBucket) hasValue() bool { return b.start != noBucket && (!b.Empty() || b.Result() == 0) }

// sample returns the sample that stands for the bucket in a destination.
func (b *ruleBucket) sample() gorilla.Sample { return gorilla.Sample{Time: b.start, Value: b.Result()} }

// The part for a rule consists of its open bucket, its duration and alignment, and its destination. The fields that
// most samples change come first, so that those changes are short splices.
const (
	bucketBytes = 8*8 + SampleBytes + 3
	ruleBytes   = bucketBytes + 2*8
)

func (b *ruleBucket) append(dst []byte) []byte {
	dst = appendFloat(appendFloat(appendInt(dst, int64(b.Count)), b.Value), b.Squares)
	dst = appendInt(appendFloat(appendFloat(dst, b.Min), b.Max), b.start)
	dst = appendInt(appendInt(AppendSample(dst, b.Previous), int64(b.To)), int64(b.From))
	return append(dst, flag(b.HasBefore), flag(b.Overflowed), byte(b.Func))
}

func decodeBucket(in *fields) (b ruleBucket) {
	b.Count, b.Value, b.Squares = uint64(in.int()), in.float(), in.float()
	b.Min, b.Max, b.start = in.float(), in.float(), in.int()
	b.Previous, b.To, b.From = in.sample(), uint64(in.int()), uint64(in.int())
	b.HasBefore, b.Overflowed, b.Func = in.byte() != 0, in.byte() != 0, aggregate.Func(in.byte())
	return b
}

func (b *ruleBucket) valid() bool {
	return b.Func.Valid() && (b.start >= 0 || b.start == noBucket && b.Empty())
}

func (r *rule) valid() bool { return r.ruleBucket.valid() && r.Duration > 0 && r.Align >= 0 }

func (r *rule) append(dst []byte) []byte {
	return append(appendInt(appendInt(r.ruleBucket.append(dst), r.Duration), r.Align), r.destination...)
}

func decodeRule(number int64, in fields) (r rule, ok bool) {
	if len(in) < ruleBytes {
		return r, false
	}
	r.number, r.ruleBucket, r.Duration, r.Align = number, decodeBucket(&in), in.int(), in.int()
	r.destination = bytes.Clone(in)
	return r, r.valid()
}

func (r *rule) memBytes() int { return int(unsafe.Sizeof(*r)) + len(r.destination) }

// ruleIndex returns the position that the rule with the given number has, or would have.
func (s *Series) ruleIndex(number int64) (i int, found bool) {
	return slices.BinarySearchFunc(s.rules, number, func(r *rule, n int64) int { return cmp.Compare(r.number, n) })
}

// ruleTo returns the rule with the given destination, or nil.
func (s *Series) ruleTo(destination []byte) *rule {
	for _, r := range s.rules {
		if bytes.Equal(r.destination, destination) {
			return r
		}
	}
	return nil
}

// addRule adds a rule after all others.
func (s *Series) addRule(r rule) {
	if n := len(s.rules); n > 0 {
		r.number = s.rules[n-1].number + 1
	}
	s.putRule(r)
}

// putRule adds a rule, or replaces the one with the same number.
func (s *Series) putRule(r rule) {
	s.dropRule(r.number)
	i, _ := s.ruleIndex(r.number)
	s.ks.WillSetPart(s, s.partName(rulePart, r.number))
	s.rules = slices.Insert(s.rules, i, &r)
	s.charge(r.memBytes())
}

func (s *Series) dropRule(number int64) {
	if i, found := s.ruleIndex(number); found {
		s.ks.WillSetPart(s, s.partName(rulePart, number))
		s.charge(-s.rules[i].memBytes())
		s.rules = slices.Delete(s.rules, i, i+1)
	}
}

// setBucket replaces the open bucket of a rule.
func (s *Series) setBucket(r *rule, open *ruleBucket, b *buffers) {
	if s.ks.Observed() {
		b.removed, b.text = r.ruleBucket.append(b.removed[:0]), open.append(b.text[:0])
		n := bucketBytes
		for n > 0 && b.removed[n-1] == b.text[n-1] {
			n--
		}
		s.ks.WillSplicePart(s, s.partName(rulePart, r.number), 0, b.removed[:n], b.text[:n])
	}
	r.ruleBucket = *open
}

func (s *Series) spliceRule(r *rule, splice keyspace.Splice) bool {
	in := fields(r.ruleBucket.append(make([]byte, 0, bucketBytes)))
	copy(in, splice.Text)
	open := decodeBucket(&in)
	if splice.From != 0 || splice.To != len(splice.Text) || splice.To > bucketBytes || !open.valid() {
		return false
	}
	s.setBucket(r, &open, &buffers{})
	return true
}

// setSource sets the key of the series' source, or removes it if source is nil. It retains its argument.
func (s *Series) setSource(source []byte) {
	s.ks.WillSetPart(s, sourceName)
	s.charge(len(source) - len(s.source))
	s.source = source
}

// copyKey returns a copy of a key, which is not nil even if the key is empty.
func copyKey(key []byte) []byte { return append([]byte{}, key...) }
