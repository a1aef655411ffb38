package pipeline

import (
	"math"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
)

// maxSampleSize is RediSearch's limit for RANDOM_SAMPLE, and for the resolution of QUANTILE.
const maxSampleSize = 1000

// A reduction is a REDUCE clause.
type reduction struct {
	function, alias []byte // alias is nil without AS
	args            option.Scanner
	slot            int // of the property that is reduced
	newReducer      func() reducer
}

func parseReduction(s *option.Scanner) (r *reduction, err error) {
	r = &reduction{}
	r.function, err = s.Bytes()
	if err != nil {
		return nil, option.Bad("REDUCE", err)
	}
	r.args.Args, err = s.List()
	if err != nil {
		return nil, option.Bad(string(r.function), err)
	}
	r.alias, err = parseAlias(s, nil)
	return r, option.Bad("AS", err)
}

func (r *reduction) outputName() string {
	if r.alias != nil {
		return string(r.alias)
	}
	var args []string
	for _, arg := range r.args.Args {
		args = append(args, strings.TrimLeft(string(arg), "@"))
	}
	return strings.ToLower("__generated_alias" + string(r.function) + strings.Join(args, ","))
}

// plainReducers holds the reducers whose only argument is a property.
var plainReducers = map[string]func() reducer{
	"SUM":               func() reducer { return &sum{} },
	"AVG":               func() reducer { return &average{} },
	"MIN":               func() reducer { return &extreme{sign: -1, largest: math.Inf(-1)} },
	"MAX":               func() reducer { return &extreme{sign: 1, largest: math.Inf(-1)} },
	"STDDEV":            func() reducer { return &deviation{} },
	"COUNT_DISTINCT":    func() reducer { return &distinctCount{} },
	"COUNT_DISTINCTISH": func() reducer { return &distinctCount{} },
	"TOLIST":            func() reducer { return &distinctList{} },
}

func (r *reduction) bind(b *Builder) (err error) {
	name := strings.ToUpper(string(r.function))
	bindRest := func(*Builder) error { return nil }
	switch name {
	case "COUNT":
		return r.bindCount()
	case "QUANTILE":
		bindRest = r.bindQuantile
	case "FIRST_VALUE":
		bindRest = r.bindFirst
	case "RANDOM_SAMPLE":
		bindRest = r.bindSample
	case "HLL", "HLL_SUM", "COLLECT":
		return option.Unsupported("REDUCE " + name)
	default:
		r.newReducer = plainReducers[name]
		if r.newReducer == nil {
			return option.Errorf("No such reducer: %s", r.function)
		}
	}
	r.slot, err = r.property(b)
	if err != nil {
		return err
	}
	return bindRest(b)
}

// property reads an argument that names a property.
func (r *reduction) property(b *Builder) (slot int, err error) {
	arg, err := r.args.Bytes()
	if err != nil {
		return 0, option.Errorf("Missing arguments for %s", r.function)
	}
	slot, ok := b.resolve(propertyName(arg), true)
	if !ok {
		return 0, option.Errorf("Property is not present in document or pipeline: `%s`", propertyName(arg))
	}
	return slot, nil
}

func (r *reduction) requireEnd() error {
	if r.args.Len() == 0 {
		return nil
	}
	return option.Errorf("Unknown argument `%s` at position %d for %s", r.args.Peek(), r.args.Pos, r.function)
}

func (r *reduction) bindCount() error {
	if r.args.Len() > 0 {
		return reply.Error("Count accepts 0 values only")
	}
	r.newReducer = func() reducer { return new(count) }
	return nil
}

func (r *reduction) bindQuantile(*Builder) error {
	fraction, err := r.args.Float()
	switch {
	case err != nil:
		return option.Bad(string(r.function), err)
	case fraction < 0 || fraction > 1:
		return reply.Error("Percentage must be between 0.0 and 1.0")
	}
	r.newReducer = func() reducer { return &quantile{fraction: fraction} }
	if r.args.Len() == 0 {
		return nil
	}
	resolution, err := r.args.Count() // It has no effect, because the result is exact.
	switch {
	case err != nil:
		return option.Bad("<resolution>", err)
	case resolution < 1 || resolution > maxSampleSize:
		return reply.Error("Invalid resolution")
	}
	return r.requireEnd()
}

func (r *reduction) bindFirst(b *Builder) error {
	var by *sortKey
	isSorted := r.args.Accept("BY")
	if isSorted {
		slot, err := r.property(b)
		if err != nil {
			return err
		}
		by = &sortKey{slot: slot, descending: !r.args.Accept("ASC") && r.args.Accept("DESC")}
	}
	r.newReducer = func() reducer { return &first{by: by} }
	return r.requireEnd()
}

func (r *reduction) bindSample(*Builder) error {
	size, err := r.args.Count()
	if size > maxSampleSize {
		return reply.Error("Sample size too large")
	}
	r.newReducer = func() reducer { return &sample{size: size} }
	return option.Bad("<sample size>", err)
}
