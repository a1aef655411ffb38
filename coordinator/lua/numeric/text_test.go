package numeric

import (
	"math"
	"math/big"
	"math/rand/v2"
	"strconv"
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

// TestHardNumbers compares Parse with strconv on numbers of every magnitude, and on the midpoints between them.
func TestHardNumbers(t *testing.T) {
	texts := []string{"5e-324", "2e-324", "3e-324", "1.8e308", "0e999", "1e-99999999999999999999", "0.001e+0003"}
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		f := math.Float64frombits(r.Uint64N(0x7fe<<52) >> (r.IntN(2) * r.IntN(60)))
		middle := new(big.Float).SetPrec(60).Add(big.NewFloat(f), big.NewFloat(math.Nextafter(f, math.Inf(1))))
		middle.Quo(middle, big.NewFloat(2))
		texts = append(texts, middle.Text('e', r.IntN(30)), middle.Text('e', 900), middle.Text('f', 1100)+"1")
	}
	for _, text := range texts {
		want, _ := strconv.ParseFloat(text, 64)
		if got, ok := Parse(text); !ok || got != want {
			t.Fatalf("%s became %v, want %v", text, got, want)
		}
	}
}

func BenchmarkParseSubnormal(b *testing.B) {
	for b.Loop() {
		Parse("5e-324")
	}
}
