package explain

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/text"
	"github.com/troupedb/troupe/shard/search/work"
)

// maxPrintedBytes limits an explanation, each line of which repeats its indentation and the names of its fields.
const maxPrintedBytes = 4 << 20

const errTooLong reply.Error = "ERR the explanation of the query would exceed 4 MiB"

// printer prints a query in the format of RediSearch.
type printer struct {
	def     *schema.Index
	request *index.Request
	reader  call.Reader
	index   *index.Index
	budget  *work.Budget

	out   []byte
	depth int
	err   error // Nothing is printed after the first error.
}

// scope is what a clause inherits from those around it.
type scope struct {
	textFields []int         // sorted, or nil for all
	tagField   *schema.Field // nil outside a list of tags
}

func (s scope) within(n *query.Node) scope {
	if outer := s.textFields; n.TextFields != nil {
		s.textFields = slices.DeleteFunc(slices.Clone(n.TextFields), func(field int) bool {
			return outer != nil && !slices.Contains(outer, field)
		})
		slices.Sort(s.textFields)
	}
	return s
}

// text returns the text of a word, a tag or a pattern. As in Redis, a pattern for words keeps its case.
func (s scope) text(n *query.Node) string {
	isWord := n.Kind == query.Term || n.Kind == query.Fuzzy
	if s.tagField == nil && isWord || s.tagField != nil && !s.tagField.CaseSensitive {
		return text.Lower(n.Text)
	}
	return n.Text
}

func (p *printer) printf(format string, args ...any) {
	const callWork, bytesPerWork = 4, 32
	if p.err != nil {
		return
	}
	before := len(p.out)
	p.out = fmt.Appendf(p.out, format, args...)
	p.err = p.budget.Spend(callWork + (len(p.out)-before)/bytesPerWork)
	if p.err == nil && len(p.out) > maxPrintedBytes {
		p.err = errTooLong
	}
}

// startLine prints the indentation and the fields.
func (p *printer) startLine(fields []int) {
	p.printf("%*s", 2*p.depth, "")
	if fields == nil {
		return
	}
	separator := "@"
	for _, field := range fields {
		p.printf("%s%s", separator, p.def.Fields[field].Name)
		separator = "|"
	}
	if len(fields) == 0 {
		p.printf("@NULL")
	}
	p.printf(":")
}

func (p *printer) open(name string) {
	p.printf("%s{\n", name)
	p.depth++
}

func (p *printer) close() {
	p.depth--
	p.printf("%*s}", 2*p.depth, "")
}

func (p *printer) block(name string, children []*query.Node, s scope) {
	p.open(name)
	for i := 0; i < len(children) && p.err == nil; i++ {
		p.node(children[i], s)
	}
	p.close()
}

func (p *printer) query() {
	q := p.request.Query
	switch {
	case q.KNN == nil:
		p.node(q.Root, scope{})
		return
	case q.Root.Kind == query.Everything:
		p.printf("VECTOR ")
	default:
		p.block("VECTOR ", []*query.Node{q.Root}, scope{})
		p.printf(" => ")
	}
	p.printf("{K=%d nearest vectors to", q.KNN.K)
	p.vector(q.KNN)
	p.printf("\n")
}

var blockNames = map[query.Kind]string{
	query.Intersection: "INTERSECT ", query.Phrase: "EXACT ", query.Union: "UNION ", query.Not: "NOT",
	query.Optional: "OPTIONAL",
}

var patternFormats = map[query.Kind]string{
	query.Prefix: "PREFIX{%s*}", query.Suffix: "SUFFIX{*%s}", query.Infix: "INFIX{*%s*}",
	query.Wildcard: "WILDCARD{%s}", query.Fuzzy: "FUZZY{%s}",
}

func (p *printer) node(n *query.Node, s scope) {
	s = s.within(n)
	switch {
	case n.IsJoined:
		p.joinedTag(n, s)
	case n.Kind == query.Term:
		p.term(n, s)
		return
	case blockNames[n.Kind] != "":
		p.startLine(s.textFields)
		p.block(blockNames[n.Kind], n.Children, s)
	case patternFormats[n.Kind] != "":
		p.startLine(s.textFields)
		p.printf(patternFormats[n.Kind], s.text(n))
	case n.Kind == query.Tags:
		s.tagField = &p.def.Fields[n.Field]
		p.startLine(s.textFields)
		p.block("TAG:@"+s.tagField.Name+" ", n.Children, s)
	default:
		p.startLine(nil)
		p.filter(n)
	}
	p.attributes(n)
	p.printf("\n")
}

// joinedTag prints a tag of several words, which Redis shows as an intersection.
func (p *printer) joinedTag(n *query.Node, s scope) {
	p.startLine(s.textFields)
	p.open("INTERSECT ")
	for word := range strings.SplitSeq(s.text(n), " ") {
		p.startLine(s.textFields)
		p.printf("%s\n", cmp.Or(word, `""`))
		if p.err != nil {
			break
		}
	}
	p.close()
}

// term prints a tag, or a word with the other forms that it matches.
func (p *printer) term(n *query.Node, s scope) {
	var forms []index.Form
	if s.tagField == nil && n.Text != "" && p.err == nil {
		forms, p.err = p.index.OtherForms(p.request, n, s.textFields, p.budget)
	}
	if len(forms) > 0 {
		p.startLine(s.textFields)
		p.open("UNION ")
	}
	p.startLine(s.textFields)
	p.printf("%s", cmp.Or(s.text(n), `""`))
	if n.Weight != 1 {
		p.printf(" => {$weight: %.6g;}", n.Weight)
	}
	p.printf("\n")
	for i := 0; i < len(forms) && p.err == nil; i++ {
		p.startLine(forms[i].Fields)
		p.printf("%s(expanded)\n", forms[i].Text)
	}
	if len(forms) > 0 {
		p.close()
		p.printf("\n")
	}
}

// filter prints a clause that has neither words nor tags.
func (p *printer) filter(n *query.Node) {
	switch field := p.def.Fields[n.Field].Name; n.Kind {
	case query.Nothing:
		p.printf("<empty>")
	case query.Everything:
		p.printf("<WILDCARD>")
	case query.Missing:
		p.printf("ISMISSING{%s}", field)
	case query.Numbers:
		low, above := bound(n.Min, n.OpenMin, math.Inf(-1))
		high, below := bound(n.Max, n.OpenMax, math.Inf(1))
		p.printf("NUMERIC {%s %s @%s %s %s}", low, above, field, below, high)
	case query.Shape:
		p.printf("GEOSHAPE{%d %s}", n.Relation, n.Text)
	case query.Circle:
		radius, unit := n.Radius()
		p.printf("GEO %s:{%f,%f --> %f %s}", field, n.Center.Lon, n.Center.Lat, radius, unit)
	case query.VectorRange:
		p.printf("VECTOR {Vectors that are within %.6g distance radius from", n.Vector.Radius)
		p.vector(n.Vector)
	}
}

// bound returns an end of a range as the query gave it.
func bound(x float64, isOpen bool, outward float64) (number, operator string) {
	operator = "<="
	if isOpen {
		x, operator = math.Nextafter(x, outward)+0, "<" // The addition removes the sign of a zero.
	}
	return strings.ToLower(strings.TrimPrefix(fmt.Sprintf("%f", x), "+")), operator
}

func (p *printer) vector(v *query.Vector) {
	p.printf(" `$%s` in vector index associated with field @%s", v.Parameter, p.def.Fields[v.Field].Name)
	for _, o := range v.Options {
		p.printf(", %s = %s", o.Name, o.Value)
	}
	if v.Alias != "" {
		p.printf(", yields distance as `%s`", v.Alias)
	}
	p.printf("}")
}

func (p *printer) attributes(n *query.Node) {
	usesPositions := n.InOrder || n.Slop != query.AnySlop
	if n.Weight == 1 && !usesPositions {
		return
	}
	p.printf(" => {")
	if n.Weight != 1 {
		p.printf(" $weight: %.6g;", n.Weight)
	}
	if n.Slop != query.AnySlop {
		p.printf(" $slop: %d;", n.Slop)
	}
	if usesPositions {
		p.printf(" $inorder: %t;", n.InOrder)
	}
	p.printf(" }")
}
