package config

import (
	"fmt"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/filter"
)

// filterParameters are the settings of RedisBloom, whose errors differ from those of Redis's own settings.
var filterParameters = []parameter{
	{name: "bf-error-rate", kind: errorRate{}, defaultValue: "0.01",
		doc: "The default rate of false positives for a new Bloom filter; values above 0.25 mean 0.25."},
	filterParameter("bf-initial-size", "100", 1, filter.MaxCapacity,
		"The default number of items that a new Bloom filter holds before it grows."),
	filterParameter("bf-expansion-factor", "2", 0, filter.MaxExpansion,
		"The default ratio between the capacities of a Bloom filter's layers; 0 means that it does not grow."),
	filterParameter("cf-initial-size", "1024", 2, filter.MaxCapacity,
		"The default capacity of a new cuckoo filter, which must be at least two buckets."),
	filterParameter("cf-bucket-size", "2", 1, filter.MaxBucketSize,
		"The default number of items in each bucket of a new cuckoo filter."),
	filterParameter("cf-max-iterations", "20", 1, filter.MaxIterations,
		"The default number of items that a cuckoo filter moves to make room before it grows."),
	filterParameter("cf-expansion-factor", "1", 0, filter.MaxExpansion,
		"The default ratio between the sizes of a cuckoo filter's tables; 0 means that it does not grow."),
	filterParameter("cf-max-expansions", "32", 1, 1<<16,
		"The number of tables at which a cuckoo filter refuses new items."),
}

func filterParameter(name, defaultValue string, least, most int64, doc string) parameter {
	return parameter{name: name, kind: filterInteger{name, least, most}, defaultValue: defaultValue, doc: doc}
}

// filterInteger is the kind for a bounded number among filterParameters.
type filterInteger struct {
	name     string
	min, max int64
}

func (k filterInteger) parse(_ value, text string) (value, string) {
	n, ok := num.ParseInt([]byte(text))
	switch {
	case !ok:
		return value{}, "Invalid value for `" + k.name + "`"
	case n < k.min || n > k.max:
		return value{}, k.rangeError()
	}
	return value{text, n}, ""
}

func (k filterInteger) rangeError() string {
	return fmt.Sprintf("Value for `%s` must be in the range [%d, %d]", k.name, k.min, k.max)
}

// errorRate is the kind of bf-error-rate. Its numeric form holds the bits of the float.
type errorRate struct{}

func (errorRate) parse(_ value, text string) (value, string) {
	rate, ok := num.ParseFloat([]byte(text))
	switch {
	case !ok:
		return value{}, "Invalid value for `bf-error-rate`"
	case rate <= 0 || rate >= 1:
		return value{}, "Value for `bf-error-rate` must be in the range (0.000000, 1.000000)"
	case rate > filter.MaxErrorRate:
		rate, text = filter.MaxErrorRate, fmt.Sprint(filter.MaxErrorRate)
	}
	return value{text, int64(math.Float64bits(rate))}, ""
}

// checkCuckoo checks that the changes leave a default cuckoo filter with at least two buckets. It returns the name of
// the offending setting and the reason, or two empty strings.
func (s *Store) checkCuckoo(changes []*parameter, values map[*parameter]value) (name, reason string) {
	capacity, bucket := s.params["cf-initial-size"], s.params["cf-bucket-size"]
	switch {
	case values[capacity].n >= 2*values[bucket].n:
	case slices.Contains(changes, capacity):
		return capacity.name, filterInteger{capacity.name, 2 * values[bucket].n, filter.MaxCapacity}.rangeError()
	case slices.Contains(changes, bucket):
		return bucket.name, filterInteger{bucket.name, 1, values[capacity].n / 2}.rangeError()
	}
	return "", ""
}

func (s *Store) bloom() engine.BloomConfig {
	return engine.BloomConfig{
		ErrorRate: math.Float64frombits(uint64(s.number("bf-error-rate"))),
		Capacity:  s.number("bf-initial-size"),
		Expansion: s.number("bf-expansion-factor"),
	}
}

func (s *Store) cuckoo() engine.CuckooConfig {
	return engine.CuckooConfig{
		Capacity:   s.number("cf-initial-size"),
		BucketSize: s.number("cf-bucket-size"),
		Iterations: s.number("cf-max-iterations"),
		Expansion:  s.number("cf-expansion-factor"),
		MaxTables:  s.number("cf-max-expansions"),
	}
}
