package config

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/data/num"
)

// value is a parameter's value. text is its canonical form, and n is the numeric form, if there is one: a number,
// 0 or 1 for a boolean, the index of an enum keyword, or a set of flags.
type value struct {
	text string
	n    int64
}

// kind is the type of a parameter. Its parse method returns the new value, or a non-empty reason if text is invalid.
// The method receives the current value, because some inputs change only part of it.
type kind interface {
	parse(current value, text string) (v value, reason string)
}

// boolean is the kind for "yes" or "no".
type boolean struct{}

func (boolean) parse(_ value, text string) (value, string) {
	switch strings.ToLower(text) {
	case "yes":
		return value{"yes", 1}, ""
	case "no":
		return value{"no", 0}, ""
	}
	return value{}, "argument must be 'yes' or 'no'"
}

// integer is the kind for a bounded number, optionally with a memory unit.
type integer struct {
	min, max int64
	memory   bool
}

// bytesOrPercent is the kind for a number of bytes or a percentage of maxmemory. A percentage is stored as a negative
// number.
type bytesOrPercent struct{}

func (bytesOrPercent) parse(current value, text string) (value, string) {
	digits, ok := strings.CutSuffix(text, "%")
	if n, isInt := num.ParseInt([]byte(digits)); ok && isInt && n >= 0 {
		if n > 100 {
			return value{}, "percentage argument must be less or equal to 100"
		}
		if n == 0 {
			return value{"0", 0}, ""
		}
		return value{text, -n}, ""
	}
	if _, ok := ParseMemory(text); !ok {
		return value{}, "argument must be a memory or percent value"
	}
	return anyBytes.parse(current, text)
}

func (k integer) parse(_ value, text string) (value, string) {
	n, ok := num.ParseInt([]byte(text))
	if k.memory {
		if n, ok = ParseMemory(text); !ok {
			return value{}, "argument must be a memory value"
		}
	}
	if !ok {
		return value{}, "argument couldn't be parsed into an integer"
	}
	if n < k.min || n > k.max {
		return value{}, fmt.Sprintf("argument must be between %d and %d inclusive", k.min, k.max)
	}
	return value{strconv.FormatInt(n, 10), n}, ""
}

// powerOfTwo is the kind for a bounded number that must be a power of two.
type powerOfTwo struct{ integer }

func (k powerOfTwo) parse(current value, text string) (value, string) {
	v, reason := k.integer.parse(current, text)
	if reason == "" && v.n&(v.n-1) != 0 {
		return value{}, "argument must be a power of two"
	}
	return v, reason
}

// fileMode is the kind for file permissions in octal.
type fileMode struct{}

func (fileMode) parse(_ value, text string) (value, string) {
	n, err := strconv.ParseUint(text, 8, 9)
	if err != nil {
		return value{}, "argument must be an octal number between 0 and 777 inclusive"
	}
	return value{strconv.FormatUint(n, 8), int64(n)}, ""
}

// enum is the kind for one of a fixed set of keywords.
type enum []string

func (k enum) parse(_ value, text string) (value, string) {
	index := slices.IndexFunc(k, func(word string) bool { return strings.EqualFold(word, text) })
	if index < 0 {
		return value{}, "argument(s) must be one of the following: " + strings.Join(k, ", ")
	}
	return value{k[index], int64(index)}, ""
}

// plainText is the kind for an arbitrary string.
type plainText struct{}

func (plainText) parse(_ value, text string) (value, string) { return value{text: text}, "" }

// fileName is the kind for a file name without a directory.
type fileName struct{}

func (fileName) parse(_ value, text string) (value, string) {
	if text == "" || strings.ContainsAny(text, `/\`) {
		return value{}, "can't be a path, just a filename"
	}
	return value{text: text}, ""
}

// hostName is the kind for a host name or address of at most maxLen bytes. It may be empty.
type hostName struct{ maxLen int }

func (k hostName) parse(_ value, text string) (value, string) {
	if len(text) > k.maxLen || strings.Trim(strings.ToLower(text), "abcdefghijklmnopqrstuvwxyz0123456789-_.:") != "" {
		return value{}, fmt.Sprintf("argument must be a host name or address of at most %d characters", k.maxLen)
	}
	return value{text: text}, ""
}

// shutdownFlags is the kind for a list of SHUTDOWN options, or "default". It also accepts Valkey's option "safe",
// which its error leaves out, because that is Redis's.
type shutdownFlags struct{}

func (shutdownFlags) parse(_ value, text string) (value, string) {
	known, given := enum{"default", "save", "nosave", "now", "force"}, strings.Split(strings.ToLower(text), " ")
	for _, word := range given {
		if _, reason := known.parse(value{}, word); reason != "" && word != "safe" {
			return value{}, reason
		}
	}
	if slices.Contains(given, "save") && slices.Contains(given, "nosave") {
		return value{}, "shutdown options SAVE and NOSAVE can't be used simultaneously"
	}
	options := append(known[1:], "safe")
	options = slices.DeleteFunc(options, func(word string) bool { return !slices.Contains(given, word) })
	return value{text: cmp.Or(strings.Join(options, " "), "default")}, ""
}

// percentiles is the kind for a list of percentiles, with at most maxPercentiles entries.
type percentiles struct{}

// maxPercentiles limits the number of percentiles, because INFO prints each one for every command.
const maxPercentiles = 100

func (percentiles) parse(_ value, text string) (value, string) {
	list := strings.Fields(text)
	if len(list) > maxPercentiles {
		return value{}, fmt.Sprintf("at most %d percentiles are allowed", maxPercentiles)
	}
	for i, word := range list {
		p, ok := num.ParseFloat([]byte(word))
		if !ok {
			return value{}, "Invalid latency-tracking-info-percentiles parameters"
		}
		if !(p >= 0 && p <= 100) {
			return value{}, "latency-tracking-info-percentiles parameters should sit between [0.0,100.0]"
		}
		const scale = 1e6 // six decimal places, as in Redis
		list[i] = strconv.FormatFloat(math.Round(p*scale)/scale, 'f', -1, 64)
	}
	return value{text: strings.Join(list, " ")}, ""
}

// memoryUnits maps the lower-case suffixes of a memory value to their multipliers.
var memoryUnits = map[string]int64{
	"": 1, "b": 1,
	"k": 1000, "kb": 1 << 10,
	"m": 1000 * 1000, "mb": 1 << 20,
	"g": 1000 * 1000 * 1000, "gb": 1 << 30,
}

// ParseMemory parses a memory value such as "64mb" and returns it in bytes.
func ParseMemory(text string) (n int64, ok bool) {
	digits := 0
	for digits < len(text) && text[digits] >= '0' && text[digits] <= '9' {
		digits++
	}
	unit, known := memoryUnits[strings.ToLower(text[digits:])]
	if digits == 0 || !known {
		return 0, false
	}
	n, err := strconv.ParseInt(text[:digits], 10, 64)
	if err != nil || n > (1<<63-1)/unit {
		return 0, false
	}
	return n * unit, true
}
