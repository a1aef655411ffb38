package codec

import (
	"fmt"
	"math"
	"slices"

	"github.com/troupedb/troupe/coordinator/lua"
)

// maxPrecision is the default and the greatest number of digits that cjson.encode writes for a number.
const maxPrecision = 14

// The values of a setting that can be switched, in the order of their names. Only encodeInvalid can be asNull.
const (
	off = iota
	on
	asNull
)

var switchNames = []string{"off", "on", "null"}

// JSONSettings holds the settings of one cjson table.
type JSONSettings struct {
	sparseConvert, sparseRatio, sparseSafe int
	encodeDepth, decodeDepth               int
	encodeInvalid, decodeInvalid           int // how NaN and infinities are treated
	precision                              int
	keepBuffer                             int
	markArrays                             int // whether decoded arrays get a metatable with arrayField
}

// arrayField is the field of a metatable that makes cjson.encode treat a table as an array, even an empty table.
var arrayField = lua.Constant("__is_cjson_array")

// DefaultJSON returns the settings of a new cjson table.
func DefaultJSON() JSONSettings {
	return JSONSettings{
		sparseRatio: 2, sparseSafe: 10, encodeDepth: 1000, decodeDepth: 1000, decodeInvalid: on,
		precision: maxPrecision, keepBuffer: on,
	}
}

func (c *JSONSettings) library(s *lua.State) *lua.Table {
	t := s.NewLibrary(lua.Functions{
		"encode":                     c.encode,
		"decode":                     c.decode,
		"encode_sparse_array":        c.configureSparse,
		"encode_max_depth":           intSetting(&c.encodeDepth, math.MaxInt32),
		"decode_max_depth":           intSetting(&c.decodeDepth, math.MaxInt32),
		"encode_number_precision":    intSetting(&c.precision, maxPrecision),
		"encode_keep_buffer":         switchSetting(&c.keepBuffer, on),
		"encode_invalid_numbers":     switchSetting(&c.encodeInvalid, asNull),
		"decode_invalid_numbers":     switchSetting(&c.decodeInvalid, on),
		"decode_array_with_array_mt": switchSetting(&c.markArrays, on),
		"new":                        newJSONLibrary,
	})
	s.Define(t, "null", lua.Null)
	s.Define(t, "_NAME", lua.String("cjson"))
	s.Define(t, "_VERSION", lua.String("2.1.0"))
	return t
}

func newJSONLibrary(s *lua.State) int {
	const steps = 1024
	s.Work(steps)
	settings := DefaultJSON()
	return s.Return(settings.library(s).Value())
}

func limitArguments(s *lua.State, n int) {
	if s.Top() > n {
		s.FailArgument(n+1, "found too many arguments")
	}
}

// configureInt changes a setting to argument n unless that is nil, and returns the setting.
func configureInt(s *lua.State, n int, setting *int, low, high int) lua.Value {
	value := s.OptInt(n, *setting)
	if value < low || value > high {
		s.FailArgument(1, fmt.Sprintf("expected integer between %d and %d", low, high))
	}
	*setting = value
	return lua.Int(value)
}

// configureSwitch is like configureInt for a setting whose values range from off to last.
func configureSwitch(s *lua.State, n int, setting *int, last int) lua.Value {
	switch v := s.Arg(n); {
	case v.IsNil():
	case v == lua.Bool(true):
		*setting = on
	case v == lua.Bool(false):
		*setting = off
	default:
		value := slices.Index(switchNames[:last+1], s.CheckString(n))
		if value < 0 {
			s.FailArgument(n, "invalid option '"+s.CheckString(n)+"'")
		}
		*setting = value
	}
	if *setting == asNull {
		return lua.String(switchNames[asNull])
	}
	return lua.Bool(*setting == on)
}

func intSetting(setting *int, high int) lua.Native {
	return func(s *lua.State) int {
		limitArguments(s, 1)
		return s.Return(configureInt(s, 1, setting, 1, high))
	}
}

func switchSetting(setting *int, last int) lua.Native {
	return func(s *lua.State) int {
		limitArguments(s, 1)
		return s.Return(configureSwitch(s, 1, setting, last))
	}
}

func (c *JSONSettings) configureSparse(s *lua.State) int {
	limitArguments(s, 3)
	return s.Return(
		configureSwitch(s, 1, &c.sparseConvert, on),
		configureInt(s, 2, &c.sparseRatio, 0, math.MaxInt32),
		configureInt(s, 3, &c.sparseSafe, 0, math.MaxInt32))
}
