package syntax

import (
	"fmt"
	"strings"
	"testing"
)

func TestVariables(t *testing.T) {
	main, err := Parse("local a, b, goto = 1, 2; local function f() b = a; local a = a end; return a", 100)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	Inspect(main, func(node any) {
		if s, ok := node.(*Local); ok {
			for _, v := range s.Variables {
				got = append(got, fmt.Sprint(v.Name, " ", v.Used, v.Assigned, v.Captured))
			}
		}
	})
	want := "a true false true, b true true true, goto false false false, a false false false"
	if strings.Join(got, ", ") != want {
		t.Errorf("got %q", got)
	}
}

func TestLimits(t *testing.T) {
	names := func(n int) string {
		list := make([]string, n)
		for i := range list {
			list[i] = fmt.Sprint("v", i)
		}
		return strings.Join(list, ",")
	}
	for _, c := range [][2]string{
		{"local " + names(200), "<nil>"},
		{"local " + names(201), "1: main function has more than 200 local variables"},
		{"local " + names(197) + " for i = 1, 2 do end", "1: main function has more than 200 local variables"},
		{"local " + names(61) + "\nfunction f() return " + names(61) + " end",
			"2: function at line 2 has more than 60 upvalues"},
		{"return " + strings.Repeat("(", 200), "1: chunk has too many syntax levels"},
		{"return x" + strings.Repeat(".x", maxDepth), "1: chunk has too many syntax levels"},
		{"return (x" + strings.Repeat("+x", maxDepth/2) + ")" + strings.Repeat("()", maxDepth/2),
			"1: chunk has too many syntax levels"},
		{strings.Repeat("x.y = x + x ", maxDepth/2) + "return {" + strings.Repeat("x.y,", maxDepth) + "}", "<nil>"},
		{strings.Repeat("f() ", 100_000), "1: chunk has more than 200000 tokens"},
	} {
		if _, err := Parse(c[0], 200_000); fmt.Sprint(err) != c[1] {
			t.Errorf("%.60s: got %v, want %s", c[0], err, c[1])
		}
	}
}
