package query

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/schema"
)

func parse(t *testing.T, input string, dialect int, parameter string) (*Query, error) {
	def, err := schema.Parse(bytes.Fields([]byte("index SCHEMA t TEXT u TEXT g TAG INDEXEMPTY INDEXMISSING " +
		"n NUMERIC p GEO v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2")))
	if err != nil {
		t.Fatal(err)
	}
	return Parse(def, input, Options{Dialect: dialect, Params: map[string][]byte{"p": []byte(parameter)}})
}

var kindNames = strings.Fields("nothing everything and phrase or not optional term prefix suffix infix wildcard " +
	"fuzzy tags numbers circle range missing")

// describe panics if the tree has an omitted node.
func describe(n *Node) string {
	content := n.Text
	for _, child := range n.Children {
		content += "," + describe(child)
	}
	if n.Kind == Numbers {
		content = fmt.Sprint(n.Min, n.Max)
	}
	if n.Kind != Term {
		content = kindNames[n.Kind] + "(" + strings.TrimPrefix(content, ",") + ")"
	}
	if n.TextFields != nil {
		content = fmt.Sprint(n.TextFields, content)
	}
	if n.Weight != 1 {
		content = fmt.Sprint(content, "^", n.Weight)
	}
	return content
}

// examples has the tree or the error of a query in each dialect. The second is empty if they are equal.
var examples = [][3]string{
	{``, `nothing()`},
	{`-the`, `nothing()`},
	{`x y | z`, `or(and(x,y),z)`},
	{`x* y | z`, `and(prefix(x),or(y,z))`, `or(and(prefix(x),y),z)`},
	{`-x y`, `not(and(x,y))`, `and(not(x),y)`},
	{`-x y*`, `not(and(x,prefix(y)))`},
	{`~x -y`, `optional(and(x,not(y)))`, `and(optional(x),not(y))`},
	{`@t:x y`, `[0]and(x,y)`, `and([0]x,y)`},
	{`@t|u:x | y`, `[0 1]or(x,y)`, `or([0 1]x,y)`},
	{`@t:(@u:x)`, `[]x`, `Syntax error at offset 4 near u`},
	{`"x y the z"`, `phrase(x,y,z)`},
	{`*x* %%y%% *z e\-mail`, `and(infix(x),fuzzy(y),suffix(z),e-mail)`},
	{`w'x?'`, `and(w,x)`, `wildcard(x?)`},
	{`(x y)=>{$weight: 2} z`, `and(and(x,y)^2,z)`},
	{`@g:{the  X | y* | 1.5}`, `tags(the X,prefix(y),1.5)`},
	{`@g:{$p | "x-y"}`, `Syntax error at offset 4 near p`, `tags(1234,x-y)`},
	{`@n:[-inf (1]`, `numbers(-Inf 0.9999999999999999)`},
	{`@n:[(inf inf]`, `nothing()`},
	{`@n!=-$p`, `Syntax error at offset 4 near n`, `not(numbers(-1234 -1234))`},
	{`@none:{x} y`, `y`, `Unknown field at offset 0 near none`},
	{`@t:[1 2]`, `nothing()`, `Expected a NUMERIC field at offset 0 near t`},
	{`@p:[1 2 3 km] ismissing(@g)`, `Syntax error at offset 26 near g`, `and(circle(km),missing())`},
	{`(*)=>[KNN $p @v $p EF_RUNTIME 5 AS d]`, `Syntax error at offset 1 near `, `everything()`},
	{`@v:[VECTOR_RANGE 1 $p]=>{$epsilon: 1}`, `Syntax error at offset 4 near VECTOR_RANGE`, `range()`},
}

func TestParse(t *testing.T) {
	for _, example := range examples {
		for dialect := 1; dialect <= 2; dialect++ {
			q, err := parse(t, example[0], dialect, "1234")
			got := fmt.Sprint(err)
			if err == nil {
				got = describe(q.Root)
			}
			if want := cmp.Or(example[dialect], example[1]); got != want {
				t.Errorf("%s in dialect %d: got %q, want %q", example[0], dialect, got, want)
			}
		}
	}
}

func TestLimits(t *testing.T) {
	for input, want := range map[string]string{
		strings.Repeat("x", MaxBytes+1):                        "longer than",
		strings.Repeat("$p ", MaxBytes/1000):                   "longer than",
		strings.Repeat("x ", MaxNodes):                         "clauses",
		`"` + strings.Repeat("x ", MaxNodes) + `"`:             "clauses",
		strings.Repeat("(", MaxBytes):                          tooDeep,
		strings.Repeat("-", MaxBytes):                          tooDeep,
		"%$p%":                                                 "fuzzy term",
		strings.Repeat("@v:[VECTOR_RANGE 1 $p]", MaxVectors+1): "vector clauses",
	} {
		if _, err := parse(t, input, 2, strings.Repeat("x", 1000)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.20s: got %v, want %q", input, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, example := range examples {
		f.Add(example[0], "1234")
	}
	f.Fuzz(func(t *testing.T, input, parameter string) {
		for dialect := 1; dialect <= 2; dialect++ {
			q, err := parse(t, input, dialect, parameter)
			if err == nil {
				describe(q.Root)
			} else if text, ok := err.(reply.Error); !ok || strings.ContainsAny(string(text), "\r\n") {
				t.Errorf("%q is not a valid reply", err)
			}
		}
	})
}
