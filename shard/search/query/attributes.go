package query

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/data/num"
)

// attributes parses a list such as {$weight: 2; $slop: 1}, and calls set for each element.
func (p *parser) attributes(set func(name, value string)) {
	p.expect('{')
	var list []Attribute
	for more := true; more; more = p.accept(';') {
		if p.at(parameter) {
			name := p.advance().text
			p.expect(':')
			list = append(list, Attribute{name, p.value(p.operand(word, number, quoted))})
		}
	}
	p.expect('}')
	for _, o := range list {
		set(o.Name, o.Value)
	}
}

// Attribute is an option of a clause, as the query spells it.
type Attribute struct{ Name, Value string }

func (p *parser) setAttribute(n *Node, name, value string) {
	valid := true
	switch strings.ToLower(name) {
	case "weight":
		n.Weight, valid = num.ParseFloat([]byte(value))
		valid = valid && n.Weight >= 0 && !math.IsInf(n.Weight, 0)
	case "slop":
		slop, err := strconv.Atoi(value)
		n.Slop, valid = slop, err == nil && slop >= AnySlop
	case "inorder":
		n.InOrder, valid = parseBool(value)
	case "phonetic":
		var enabled bool
		enabled, valid = parseBool(value)
		n.HasPhonetic, n.NoPhonetic = true, !enabled
	default:
		i := slices.IndexFunc(p.vectors, func(v *vectorClause) bool { return &v.Vector == n.Vector })
		if i < 0 {
			p.fail("Invalid attribute %s", name)
			return
		}
		p.setVectorAttribute(p.vectors[i], name, value)
	}
	if !valid {
		p.fail("Invalid value (%s) for `%s`", value, name)
	}
}

func parseBool(s string) (value, ok bool) {
	value = s == "1" || strings.EqualFold(s, "true")
	return value, value || s == "0" || strings.EqualFold(s, "false")
}

// checkPhonetic rejects the attribute $phonetic unless one of the term's fields is phonetic. nil stands for all fields.
func (p *parser) checkPhonetic(n *Node, fields []int) {
	if !n.HasPhonetic || n.Kind != Term || n.Verbatim {
		return
	}
	isPhonetic := func(field int) bool { return p.def.Fields[field].Phonetic != "" }
	found := slices.ContainsFunc(fields, isPhonetic)
	for i := 0; fields == nil && !found && i < len(p.def.Fields); i++ {
		found = isPhonetic(i)
	}
	if !found {
		p.reject("field does not support phonetics")
	}
}
