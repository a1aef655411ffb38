package query

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/data/geohash"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/search/schema"
)

// fieldClause parses a clause that starts with the name of a field.
func (p *parser) fieldClause() *Node {
	name := p.fieldName(fieldName)
	if p.at(comparison) {
		return p.comparison(name)
	}
	names := append(make([]token, 0, 2), name)
	for p.at('|') {
		p.advance()
		names = append(names, p.fieldName(word, number, quoted))
	}
	p.expect(':')
	switch {
	case p.at('{') && len(names) == 1:
		return p.bind(p.tags(), name, schema.Tag)
	case p.at('[') && len(names) == 1:
		return p.brackets(name)
	}
	return p.textFields(names)
}

// fieldName consumes the name of a field, which in dialect 2 must exist.
func (p *parser) fieldName(symbols ...symbol) token {
	name := p.expect(symbols...)
	name.text = unescape(name.text)
	if p.dialect > 1 && p.position(name.text) < 0 {
		p.failAt(name, "Unknown field")
	}
	return name
}

// position returns the position of a field in the schema, or -1.
func (p *parser) position(name string) int {
	if f := p.def.Field(name); f != nil {
		return f.Number
	}
	return -1
}

// field returns the position of a field of the given type. It is an error only in dialect 2 if there is none.
func (p *parser) field(name token, want schema.Type) (position int, ok bool) {
	position = p.position(name.text)
	ok = position >= 0 && p.def.Fields[position].Type == want
	if !ok && p.dialect > 1 {
		p.failAt(name, "Expected a "+want.String()+" field")
	}
	return position, ok
}

// bind sets the field of a clause. In dialect 1, a field of another type matches nothing.
func (p *parser) bind(n *Node, name token, want schema.Type) *Node {
	position, ok := p.field(name, want)
	if position < 0 {
		return p.node(omitted)
	}
	if !ok {
		return p.node(Nothing)
	}
	n.Field = position
	return n
}

// textFields parses a clause, and restricts its words to the named fields.
func (p *parser) textFields(names []token) *Node {
	p.inField = true
	n := p.expression(grammars[p.dialect].field)
	p.inField = false
	fields := make([]int, 0, 1)
	for _, name := range names {
		position, ok := p.field(name, schema.Text)
		isAllowed := n.TextFields == nil || slices.Contains(n.TextFields, position)
		if ok && isAllowed && !slices.Contains(fields, position) {
			fields = append(fields, position)
		}
	}
	n.TextFields = fields
	return n
}

func (p *parser) missing() *Node {
	p.advance()
	p.expect('(')
	n := p.node(Missing)
	name := p.fieldName(fieldName)
	n.Field = p.position(name.text)
	p.expect(')')
	if p.err == nil && !p.def.Fields[n.Field].IndexMissing {
		p.failAt(name, "'ismissing' requires defining the field with 'INDEXMISSING'")
	}
	return n
}

// brackets parses a range of numbers or vectors, a circle, or a relation to a shape.
func (p *parser) brackets(name token) *Node {
	p.advance()
	if p.dialect > 1 && p.at(word, quoted) {
		command := p.advance()
		if p.at(parameter) && p.peek() == ']' {
			return p.shape(name, command)
		}
		return p.vectorRange(name, command)
	}
	low := p.bound()
	if p.at(']') && !low.exclusive && p.dialect > 1 {
		p.advance()
		only := limit{value: p.float(low)}
		return p.bind(p.numbers(only, only), name, schema.Numeric)
	}
	high := p.bound()
	if !p.at(']') && !low.exclusive && !high.exclusive {
		return p.bind(p.circle(low, high), name, schema.Geo)
	}
	p.expect(']')
	from, to := p.limit(low, "lower", math.Inf(1)), p.limit(high, "upper", math.Inf(-1))
	if from.value > to.value {
		p.reject("Invalid numeric range (min > max): @%s:[%v %v]", name.text, from, to)
	}
	return p.bind(p.numbers(from, to), name, schema.Numeric)
}

// bound is a number or a parameter, with the marks before it.
type bound struct {
	token
	exclusive, negated bool
}

func (b bound) signed(v float64) float64 {
	if b.negated {
		return -v
	}
	return v
}

func (p *parser) bound() (b bound) {
	b.exclusive = p.accept('(')
	b.negated = p.accept('-')
	b.token = p.operand(number)
	return b
}

// limit is an end of a range.
type limit struct {
	value     float64
	exclusive bool
}

func (l limit) String() string {
	if math.IsInf(l.value, 0) {
		return string(num.AppendDouble(nil, l.value))
	}
	return fmt.Sprintf("%f", l.value)
}

// inclusive returns the first number within the limit, in the direction of an infinity. It is NaN if there is none.
func (l limit) inclusive(inward float64) float64 {
	switch {
	case !l.exclusive:
		return l.value
	case l.value == inward:
		return math.NaN()
	}
	return math.Nextafter(l.value, inward)
}

// limit evaluates a bound. A parameter must not be the infinity that belongs to the other end.
func (p *parser) limit(b bound, side string, opposite float64) limit {
	if !b.isParameter {
		return limit{p.float(b), b.exclusive}
	}
	text, exclusive := strings.CutPrefix(p.value(b.token), "(")
	v, ok := num.ParseFloat([]byte(text))
	if !ok || b.signed(v) == opposite {
		p.reject("Bad %s range: %s", side, text)
	}
	return limit{b.signed(v), exclusive || b.exclusive}
}

func (p *parser) numbers(low, high limit) *Node {
	n := p.node(Numbers)
	n.Min, n.Max = low.inclusive(math.Inf(1)), high.inclusive(math.Inf(-1))
	n.OpenMin, n.OpenMax = low.exclusive, high.exclusive
	if math.IsNaN(n.Min) || math.IsNaN(n.Max) {
		n.Kind = Nothing
	}
	return n
}

func (p *parser) comparison(name token) *Node {
	operator := p.advance().text
	if p.at('(') {
		p.syntaxError()
	}
	low := limit{p.float(p.bound()), len(operator) == 1}
	high := low
	switch operator[0] {
	case '<':
		low = limit{value: math.Inf(-1)}
	case '>':
		high = limit{value: math.Inf(1)}
	}
	n := p.bind(p.numbers(low, high), name, schema.Numeric)
	if operator == "!=" {
		return p.node(Not, n)
	}
	return n
}

const badNumericParameter = "Invalid numeric value (%s) for parameter `%s`"

func (p *parser) float(b bound) float64 {
	if !b.isParameter {
		v, _ := strconv.ParseFloat(b.text, 64) // The lexer has checked the syntax, and an overflow gives an infinity.
		return b.signed(v)
	}
	text := p.value(b.token)
	v, ok := num.ParseFloat([]byte(text))
	if !ok {
		p.reject(badNumericParameter, text, b.text)
	}
	return b.signed(v)
}

var metersPerUnit = map[string]float64{"m": 1, "km": 1000, "mi": 1609.34, "ft": 0.3048}

// Radius returns the radius of a Circle in its own unit.
func (n *Node) Radius() (radius float64, unit string) {
	unit = cmp.Or(n.Text, "m")
	return n.Meters / metersPerUnit[unit], unit
}

// circle parses what follows the center of a circle.
func (p *parser) circle(lon, lat bound) *Node {
	n := p.node(Circle)
	n.Center = geohash.Point{Lon: p.float(lon), Lat: p.float(lat)}
	radius := p.float(p.bound())
	n.Text = strings.ToLower(p.value(p.operand(word, number, quoted)))
	unit := metersPerUnit[n.Text]
	n.Meters = radius * unit
	p.expect(']')
	switch {
	case unit == 0:
		p.reject("Invalid GeoFilter unit")
	case math.Abs(n.Center.Lon) > 180 || math.Abs(n.Center.Lat) > 90:
		p.reject("Invalid GeoFilter lat/lon")
	case radius <= 0:
		p.reject("Invalid GeoFilter radius")
	}
	return n
}
