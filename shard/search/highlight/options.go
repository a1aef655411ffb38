package highlight

import (
	"cmp"
	"math"

	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/schema"
)

// maxTagBytes limits a tag or a separator, because a reply repeats it for each match.
const maxTagBytes = 1024

// Style says how a value is shown. Its zero value leaves it unchanged.
type Style struct {
	tags    *tags
	summary *summary
}

type tags struct{ open, close string }

type summary struct {
	fragments, words int
	separator        string
}

// Or returns s, with the parts of another style that it lacks.
func (s Style) Or(other Style) Style {
	return Style{cmp.Or(s.tags, other.tags), cmp.Or(s.summary, other.summary)}
}

// Options holds all HIGHLIGHT and SUMMARIZE options of a command.
type Options struct {
	Default Style // from the options without FIELDS
	Fields  []string
	Styles  map[string]Style // for each of Fields
}

// Parse reads the option HIGHLIGHT or SUMMARIZE, whose keyword s has just returned.
func (o *Options) Parse(keyword string, s *option.Scanner) error {
	p := parser{Scanner: s}
	fields := p.fields()
	var style Style
	if keyword == "HIGHLIGHT" {
		style.tags = p.tags()
	} else {
		style.summary = p.summary()
	}
	switch {
	case p.err != nil:
		return option.Errorf("Bad arguments for %s", keyword)
	case p.longest > maxTagBytes:
		return option.Errorf("ERR a tag or separator is limited to %d bytes", maxTagBytes)
	case len(fields) == 0:
		o.Default = style.Or(o.Default)
	case o.Styles == nil:
		o.Styles = map[string]Style{}
	}
	for _, field := range fields {
		name := string(field)
		if _, exists := o.Styles[name]; !exists {
			o.Fields = append(o.Fields, name)
		}
		if len(o.Fields) > schema.MaxFields {
			return option.Errorf("ERR %s is limited to %d fields", keyword, schema.MaxFields)
		}
		o.Styles[name] = style.Or(o.Styles[name])
	}
	return nil
}

type parser struct {
	*option.Scanner
	err     error // the first one
	longest int   // the size of the longest text
}

func (p *parser) fields() (names [][]byte) {
	hasList := p.Accept("FIELDS")
	if hasList {
		names, p.err = p.List()
	}
	return names
}

func (p *parser) tags() *tags {
	t := &tags{"<b>", "</b>"}
	for option.Is(p.Peek(), "TAGS") {
		p.Pos++
		t.open, t.close = p.text(), p.text()
	}
	return t
}

func (p *parser) summary() *summary {
	s := &summary{fragments: 3, words: 20, separator: "... "}
	for p.Len() > 0 {
		keyword := p.Keyword()
		switch keyword {
		case "FRAGS":
			s.fragments = p.count()
		case "LEN":
			s.words = p.count()
		case "SEPARATOR":
			s.separator = p.text()
		default:
			p.Pos--
			return s
		}
	}
	return s
}

func (p *parser) text() string {
	text, err := p.Text()
	p.err, p.longest = cmp.Or(p.err, err), max(p.longest, len(text))
	return text
}

// count reduces a number that exceeds the size of any value, so that products cannot overflow.
func (p *parser) count() int {
	n, err := p.Int(0, math.MaxUint32)
	p.err = cmp.Or(p.err, err)
	return min(n, document.MaxLoadBytes)
}
