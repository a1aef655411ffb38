package conformance

import (
	"regexp"
	"testing"

	"github.com/troupedb/troupe/gateway/resp/client"
)

func bulk(s string) client.Value { return client.Value{Kind: client.Bulk, Text: []byte(s)} }

func number(s string) client.Value { return client.Value{Kind: client.Int, Text: []byte(s)} }

func aggregate(kind byte, elems ...client.Value) client.Value {
	return client.Value{Kind: kind, Elems: elems}
}

func TestNormalization(t *testing.T) {
	abc := aggregate(client.Array, bulk("c"), bulk("a"), bulk("b"))
	flat := aggregate(client.Array, bulk("f2"), bulk("a"), bulk("f1"), bulk("z"))
	scores := aggregate(client.Array, aggregate(client.Array, bulk("m2"), number("1")),
		aggregate(client.Array, bulk("m1"), number("2")))
	failure := client.Value{Kind: client.Error, Text: []byte("ERR at 12")}
	null := client.Value{Kind: client.Array, Nil: true}
	digits := regexp.MustCompile(`[0-9]+`)
	for name, c := range map[string]struct {
		shape normalization
		in    client.Value
		want  string
	}{
		"plain":     {normalization{}, abc, `*3 ["c" "a" "b"]`},
		"unordered": {normalization{unordered: true}, abc, `*3 ["a" "b" "c"]`},
		"unordered map": {normalization{unordered: true}, aggregate(client.Map, flat.Elems...),
			`%2 ["f1" "z" "f2" "a"]`},
		"pairs":           {normalization{pairs: true}, flat, `*4 ["f1" "z" "f2" "a"]`},
		"pairs of arrays": {normalization{pairs: true}, scores, "*2\n  *2 [\"m1\" :2]\n  *2 [\"m2\" :1]"},
		"pairs null":      {normalization{pairs: true}, null, "*-1"},
		"mask": {normalization{mask: true}, aggregate(client.Array, bulk("x"), number("5"), null),
			`*3 ["*" :* *-1]`},
		"mask keeps errors": {normalization{mask: true}, failure, "-ERR at 12"},
		"hide in errors":    {normalization{hide: digits}, failure, "-ERR at *"},
		"size of array":     {normalization{size: true}, abc, "* of 3"},
		"size of string":    {normalization{size: true}, bulk("four"), "$ of 4 bytes"},
		"near":              {normalization{near: 100, tolerance: 2}, number("98"), ":~100"},
		"near above":        {normalization{near: 100, tolerance: 2}, number("101"), ":101"},
		"near below":        {normalization{near: 100, tolerance: 2}, number("97"), ":97"},
		"grep":              {normalization{grep: digits}, bulk("b 22 a 1 22"), "$matches\n  \"1\"\n  \"22\""},
		"grep verbatim": {normalization{grep: regexp.MustCompile(`(?m)^#`)},
			client.Value{Kind: client.Verbatim, Text: []byte("txt:# x")}, "=matches\n  \"#\""},
		"normalizing does not modify the input": {normalization{}, abc, `*3 ["c" "a" "b"]`},
	} {
		if got := c.shape.render(c.in); got != c.want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, c.want)
		}
	}
}
