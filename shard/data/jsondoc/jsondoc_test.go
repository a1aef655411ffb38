package jsondoc

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"unicode/utf8"
)

func parse(t testing.TB, text string) []byte {
	var b Builder
	if err := b.Parse([]byte(text), Mixed); err != nil {
		t.Fatal(err)
	}
	return b.Buf
}

func text(document []byte) []byte {
	p := Printer{Limit: math.MaxInt}
	p.Value(Root(document))
	return p.Buf
}

var samples = []string{
	`null`, `-0.0`, `[63,64,-1,18446744073709551615,1e-7]`, `[0.1,2.5]`, `"\u0000\ud83d\ude00\"\\"`, `[1,]`, `{"a"}`,
	`{"a":{"a":1,"b":[],"a":true},"":"` + strings.Repeat("x", 300) + `"}`,
}

// FuzzParse checks that only JSON is accepted, and that its text and its CBOR both yield the same document again.
func FuzzParse(f *testing.F) {
	for _, s := range samples {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		if !utf8.Valid(input) {
			return
		}
		var b, fromCBOR Builder
		if err := b.Parse(input, Mixed); err != nil {
			// The standard library also accepts huge numbers, unpaired surrogates and deeper nesting.
			problem := err.Error()
			if json.Valid(input) && !strings.Contains(problem, "range") && !strings.Contains(problem, "hex") &&
				!strings.Contains(problem, "recursion") {
				t.Fatal(err)
			}
			return
		}
		if !json.Valid(input) || !Valid(b.Buf) || !bytes.Equal(parse(t, string(text(b.Buf))), b.Buf) {
			t.Fatalf("%q is stored as %x, and printed as %s", input, b.Buf, text(b.Buf))
		}
		if err := fromCBOR.ParseCBOR(AppendCBOR(nil, Root(b.Buf))); err != nil || !bytes.Equal(fromCBOR.Buf, b.Buf) {
			t.Fatalf("%x has become %x through CBOR: %v", b.Buf, fromCBOR.Buf, err)
		}
	})
}

// FuzzUntrustedBytes checks that whatever Valid or ParseCBOR accepts can be used.
func FuzzUntrustedBytes(f *testing.F) {
	for _, s := range samples {
		if b := (Builder{}); b.Parse([]byte(s), Float16) == nil {
			f.Add(b.Buf)
			f.Add(AppendCBOR(nil, Root(b.Buf)))
		}
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		if b := (Builder{}); b.ParseCBOR(input) == nil && !Valid(b.Buf) {
			t.Fatalf("the CBOR has become the invalid document %x", b.Buf)
		}
		if Valid(input) {
			var b Builder
			b.Merge(Root(input), Root(input))
			text(input)
			text(b.Buf)
			AppendCBOR(nil, Root(input))
		}
	})
}

func TestSixteenBitFormats(t *testing.T) {
	for _, format := range []Format{Float16, BFloat16} {
		for bits := range 1 << 15 {
			encoded := []byte{byte(bits), byte(bits >> 8)}
			x, next := format.decode(encoded), format.decode([]byte{byte(bits + 1), byte((bits + 1) >> 8)})
			if !IsFinite(next) {
				break
			}
			nearestEven := [...]float64{x, next}[bits%2]
			if !bytes.Equal(format.append(nil, x), encoded) || format.Round(x) != x ||
				format.Round((x+next)/2) != nearestEven {
				t.Fatalf("%v: %#x is %g, which is encoded or rounded wrongly", format, bits, x)
			}
		}
	}
}

func TestManyRepeatedNames(t *testing.T) {
	var input, want []string
	for i := range 100 {
		input = append(input, fmt.Sprintf(`"%d":%d`, i%50, i))
		want = append(want, fmt.Sprintf(`"%d":%d`, i, i+50))
	}
	got := text(parse(t, "{"+strings.Join(input, ",")+"}"))
	if string(got) != "{"+strings.Join(want[:50], ",")+"}" {
		t.Errorf("got %s", got)
	}
}

func TestSizes(t *testing.T) {
	floats := "[" + strings.Repeat("0.123,", 767) + "0.5]"
	if got := len(parse(t, floats)); got != wideHeaderBytes+768*8 {
		t.Errorf("768 floats take %d bytes", got)
	}
	const object = `{"id":12345,"name":"Ada Lovelace","tags":["a","b"],"active":true,"address":{"zip":"10115"}}`
	if got := len(parse(t, object)); got > len(object) {
		t.Errorf("%d bytes of text take %d bytes", len(object), got)
	}
}
