package numeric

import (
	"math"
	"testing"
)

func TestParseAndAppend(t *testing.T) {
	for text, want := range map[string]string{
		"0": "0", "-0": "-0", " 12\n": "12", "1.5e3": "1500", ".5": "0.5", "5.": "5", "0x1F": "31", "0x.8p1": "1",
		"123456789012345678": "1.2345678901235e+17", "1e14": "1e+14", "0.00001": "1e-05", "1e999": "inf",
		"-Infinity": "-inf", "nan": "nan", "-nan(7)": "-nan", "7\x00x": "7",
		"": "", ".": "", "1e": "", "0x": "", "1_0": "", "1 2": "", "--1": "", "nan(": "", "1,": "",
	} {
		got := ""
		if f, ok := Parse(text); ok {
			got = string(Append(nil, f))
		}
		if got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
	if n := len(Append(nil, -math.MaxFloat64)); n > MaxLength {
		t.Errorf("a number takes %d bytes", n)
	}
}
