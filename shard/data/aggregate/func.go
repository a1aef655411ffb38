// Package aggregate reduces the samples in a bucket of time to one value, for range queries and compaction rules.
//
// Results equal those of RedisTimeSeries on amd64 bit for bit, which fixes the order of all operations. Products are
// converted to float64 explicitly, because the compiler could otherwise fuse them with an addition.
package aggregate

import (
	"math"
	"strings"
)

// Func is an aggregation function. Its number is stored in RDB files.
type Func uint8

// The aggregation functions.
const (
	Min Func = iota + 1
	Max
	Sum
	Avg
	Count
	First
	Last
	Range
	StdP // the standard deviation of a population
	StdS // the standard deviation of a sample
	VarP
	VarS
	TWA // the time-weighted average
	CountNaN
	CountAll
)

var names = [...]string{
	Min: "MIN", Max: "MAX", Sum: "SUM", Avg: "AVG", Count: "COUNT", First: "FIRST", Last: "LAST", Range: "RANGE",
	StdP: "STD.P", StdS: "STD.S", VarP: "VAR.P", VarS: "VAR.S", TWA: "TWA", CountNaN: "COUNTNAN", CountAll: "COUNTALL",
}

// Parse returns the function that has the name, in any case.
func Parse(name []byte) (Func, bool) {
	for f := Min; f <= CountAll; f++ {
		if len(name) == len(names[f]) && strings.EqualFold(string(name), names[f]) {
			return f, true
		}
	}
	return 0, false
}

// Valid reports whether f is one of the functions.
func (f Func) Valid() bool { return Min <= f && f <= CountAll }

// String returns the name of a valid function in upper case.
func (f Func) String() string { return names[f] }

// Accepts reports whether a sample with the value counts for f. Most functions ignore NaN.
func (f Func) Accepts(value float64) bool {
	return f == CountAll || math.IsNaN(value) == (f == CountNaN)
}
