package expr

import (
	"cmp"
	"math"
	"time"

	"github.com/troupedb/troupe/shard/data/geohash"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/scalar"
)

type function struct {
	form             form
	minArgs, maxArgs int
	cost             int  // units of work, beyond those for the sizes of the arguments and the result
	readsTerms       bool // TermsProperty is an additional, last argument
	apply            func(args []Value) (Value, error)
}

var functions = map[string]*function{
	"case":          {form: choice, minArgs: 3, maxArgs: 3},
	"exists":        {form: existence, minArgs: 1, maxArgs: 1},
	"matched_terms": {maxArgs: 1, readsTerms: true, apply: matchedTerms},
	"geodistance":   {minArgs: 2, maxArgs: 4, cost: 10, apply: geoDistance},
	"to_number":     {minArgs: 1, maxArgs: 1, apply: toNumber},
	"to_str":        unary(func(v Value) Value { return Text(v.String()) }),

	"abs":   numeric(math.Abs),
	"ceil":  numeric(math.Ceil),
	"exp":   numeric(math.Exp),
	"floor": numeric(math.Floor),
	"log":   numeric(math.Log),
	"log2":  numeric(math.Log2),
	"sqrt":  numeric(math.Sqrt),

	"contains":   {minArgs: 2, maxArgs: 2, apply: contains},
	"format":     {minArgs: 1, maxArgs: math.MaxUint16, apply: format},
	"lower":      changeCase('A', 'a'),
	"split":      {minArgs: 1, maxArgs: 3, apply: split},
	"startswith": {minArgs: 2, maxArgs: 2, apply: startsWith},
	"strlen":     {minArgs: 1, maxArgs: 1, apply: length},
	"substr":     {minArgs: 3, maxArgs: 3, apply: substring},
	"upper":      changeCase('a', 'A'),

	"timefmt":     {minArgs: 1, maxArgs: 2, cost: 10, apply: formatTime},
	"parsetime":   {minArgs: 2, maxArgs: 2, cost: 10, apply: parseTime},
	"minute":      startOf(time.Minute),
	"hour":        startOf(time.Hour),
	"day":         startOf(day),
	"month":       calendar(func(t time.Time) int { return int(t.Truncate(day).AddDate(0, 0, 1-t.Day()).Unix()) }),
	"dayofweek":   calendar(func(t time.Time) int { return int(t.Weekday()) }),
	"dayofmonth":  calendar(time.Time.Day),
	"dayofyear":   calendar(func(t time.Time) int { return t.YearDay() - 1 }),
	"monthofyear": calendar(func(t time.Time) int { return int(t.Month()) - 1 }),
	"year":        calendar(time.Time.Year),
}

func unary(f func(Value) Value) *function {
	return &function{minArgs: 1, maxArgs: 1, apply: func(args []Value) (Value, error) { return f(args[0]), nil }}
}

func numeric(f func(float64) float64) *function {
	return unary(func(v Value) Value { return Number(f(floatOrNaN(v))) })
}

func floatOrNaN(v Value) float64 {
	if x, ok := v.Float(); ok {
		return x
	}
	return math.NaN()
}

// typeCodes holds the numbers by which the errors of RediSearch name the kinds.
var typeCodes = [...]int{KindNull: 4, KindNumber: 1, KindText: 3, KindList: 6}

// requireKind checks the kind of the arguments from a position on.
func requireKind(kind Kind, name string, args []Value, from int) error {
	for i := from; i < len(args); i++ {
		if args[i].kind != kind {
			return option.Errorf("Invalid type (%d) for argument %d in function '%s'.",
				typeCodes[args[i].kind], i, name)
		}
	}
	return nil
}

func toNumber(args []Value) (Value, error) {
	x, ok := args[0].Float()
	if !ok {
		return Value{}, option.Errorf("to_number: cannot convert string '%s'", formatted(args[0]))
	}
	return Number(x), nil
}

// MaxTerms is the most terms that matched_terms returns.
const MaxTerms = 100

func matchedTerms(args []Value) (Value, error) {
	terms := args[len(args)-1].Elements()
	if len(terms) == 0 {
		return Null(), nil
	}
	if limit, ok := args[0].Float(); ok && limit >= 1 && limit < float64(len(terms)) {
		terms = terms[:int(limit)]
	}
	return List(terms), nil
}

// geoDistance returns the meters between two points, rounded to centimeters. A point is one argument or two.
func geoDistance(args []Value) (Value, error) {
	middle := len(args) / 2
	if _, isNumber := args[0].Float(); isNumber && len(args) == 3 {
		middle = 2
	}
	from, fromErr := pointOf(args[:middle])
	to, toErr := pointOf(args[middle:])
	return Number(math.Round(geohash.Distance(from, to)*100) / 100), cmp.Or(fromErr, toErr)
}

// pointOf converts a text or two numbers. Anything else gives a point from which all distances are NaN.
func pointOf(args []Value) (geohash.Point, error) {
	if len(args) == 2 {
		return geohash.Point{Lon: floatOrNaN(args[0]), Lat: floatOrNaN(args[1])}, nil
	}
	if args[0].kind != KindText {
		return geohash.Point{Lat: math.NaN()}, nil
	}
	p, err := scalar.ParsePoint([]byte(args[0].text))
	if err != nil {
		return p, reply.Error("Invalid geo string")
	}
	return p, nil
}
