package expr

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/reply"
)

var (
	testNames = []string{"n", "t", "null", "missing", "large", TermsProperty}
	testRow   = []Value{
		Number(6), Text("Hello"), Null(), {}, Text(strings.Repeat("a,", 1<<20)), List([]Value{Text("a"), Text("b")}),
	}
)

func evaluate(source string) (Value, error) {
	e, err := Parse(source)
	if err != nil {
		return Value{}, err
	}
	err = e.Bind(func(name string) (int, error) {
		if i := slices.Index(testNames, name); i >= 0 {
			return i, nil
		}
		return 0, reply.Error("unknown property")
	})
	if err != nil {
		return Value{}, err
	}
	return new(Evaluator).Evaluate(e, testRow)
}

// In examples, a result that begins with "error: " is the start of an error.
var examples = map[string]string{
	`1 + 2 * 3 - 4 / 8`:          "6.5",
	`@n-1 - -2`:                  "7",
	`2 ^ 3 ^ 2`:                  "512",
	`-7 % 4`:                     "-3",
	`1 / 3`:                      "0.333333333333",
	`-1 / 0 == -inf`:             "1",
	`"1e1" + " 0"`:               "10",
	`"10" < "9" && "10" > 9`:     "1",
	`@t == 0 || @null != NULL`:   "0",
	`0 && @missing`:              "0",
	`!exists(@missing)`:          "1",
	`case(@n > 9, @missing, @t)`: "Hello",
	`'it\'s'`:                    "it's",

	`floor(sqrt(@n)) + ceil(log2(5)) + ABS(-1) + log(exp(1))`: "7",
	`abs(@t)`: "nan",
	`format("%s|%s|%s%%", upper(@t), @n, NULL)`: "HELLO|6|(null)%",
	`lower(@n)`:                                 "null",
	`substr(@t, -4, -1)`:                        "ell",
	`substr(@t, 0 / 0, inf)`:                    "Hello",
	`contains("aaa", "aa") + strlen(@t)`:        "7",
	`startswith(to_str(to_number("012")), "1")`: "1",
	`split(" a ,, b;c")`:                        "[a b;c]",
	`matched_terms(1)`:                          "[a]",
	`geodistance("1,2", 1, 2)`:                  "0",

	`timefmt(month(1709230599))`:                             "2024-02-01T00:00:00Z",
	`timefmt(hour(1709230599), "%a %T")`:                     "Thu 18:00:00",
	`dayofyear(parsetime("2024-02-29T18:16:39Z", "%FT%TZ"))`: "59",
	`year(-1)`:     "null",
	`timefmt(inf)`: "null",

	`1 +`:           "error: Syntax error",
	`(1`:            "error: Syntax error",
	`-@n`:           "error: Syntax error",
	`f(1)`:          "error: Unknown function name 'f'",
	`abs()`:         "error: Function 'abs' expects 1 arguments",
	`@missing`:      "error: Could not find the value",
	`@t < 1`:        "error: Error converting string",
	`strlen(1)`:     "error: Invalid type (1) for argument 0",
	`format("%s")`:  "error: Not enough arguments",
	`split(@large)`: "error: " + string(ErrTooLarge),
}

func TestExamples(t *testing.T) {
	for source, want := range examples {
		v, err := evaluate(source)
		got := v.String()
		switch {
		case err != nil:
			got = "error: " + err.Error()
		case v.Kind() == KindNull:
			got = "null"
		case v.Kind() == KindList:
			got = fmt.Sprint(v.Elements())
		}
		if got != want && (err == nil || !strings.HasPrefix(got, want)) {
			t.Errorf("%s is %s, want %s", source, got, want)
		}
	}
}

func TestLimits(t *testing.T) {
	for source, want := range map[string]error{
		strings.Repeat("(", 1<<20):                                                          ErrTooComplex,
		strings.Repeat("!", 1<<20):                                                          ErrTooComplex,
		strings.Repeat("1+", 1<<20):                                                         ErrTooComplex,
		"contains(@large, substr(@large, 0, 100000))":                                       errRepetitive,
		strings.Repeat("upper(", 9) + "@large" + strings.Repeat(")", 9):                     ErrTooLarge,
		"format('" + strings.Repeat("%s", 999) + "'" + strings.Repeat(",@large", 999) + ")": ErrTooLarge,
	} {
		if _, err := evaluate(source); err != want {
			t.Errorf("%.40s: got %v, want %v", source, err, want)
		}
	}
}

func FuzzEvaluate(f *testing.F) {
	for source := range examples {
		f.Add(strings.ReplaceAll(source, "@large", "@t"))
	}
	f.Fuzz(func(t *testing.T, source string) {
		Decode(source)
		v, err := evaluate(source)
		if err != nil {
			if text, ok := err.(reply.Error); !ok || strings.ContainsAny(string(text), "\r\n") {
				t.Fatalf("the error %q is not a valid reply", err)
			}
			return
		}
		decoded, rest, ok := Decode(string(v.Append(nil)))
		if v.Kind() == KindMissing || !ok || rest != "" || Compare(v, decoded) != 0 {
			t.Fatalf("%#v was decoded as %#v", v, decoded)
		}
	})
}

func TestTooWideTimeIsNotFormatted(t *testing.T) {
	for _, directive := range []string{"%1024Y", "%_900Y", "%%%9^%"} {
		args := []Value{Number(1), Text(strings.Repeat(directive, 170))}
		if n := testing.AllocsPerRun(10, func() { _, _ = formatTime(args) }); n > 0 {
			t.Errorf("%s: %v allocations", directive, n)
		}
	}
	if got := paddedBytes("2024 %%2024 %6Y%_3d"); got != 9 {
		t.Errorf("got %d padded bytes", got)
	}
}
