package query

import (
	"strings"

	"github.com/troupedb/troupe/shard/search/text"
)

// maxEdits is the largest Levenshtein distance of a fuzzy term.
const maxEdits = 3

// words parses a clause that searches text.
func (p *parser) words() *Node {
	switch {
	case p.at(pattern):
		return p.pattern()
	case p.at('%'):
		return p.fuzzy()
	case p.at(quoted):
		return p.phrase()
	case p.at('"'):
		return p.phraseOfTokens()
	case p.atStopWord():
		p.advance()
		return p.node(omitted)
	case p.dialect == 1:
		return p.wordList(Intersection)
	}
	n := p.leaf(Term, p.term(p.operand(word, number)))
	n.Verbatim = n.Text != "" && p.numberSize(n.Text) == len(n.Text)
	return n
}

func (p *parser) leaf(kind Kind, text string) *Node {
	n := p.node(kind)
	n.Text = text
	return n
}

func (p *parser) isStopWord(s string) bool {
	return !p.options.NoStopWords && text.IsStopWord(p.def.StopWords, []byte(text.Lower(s)))
}

func (p *parser) atStopWord() bool { return p.at(word) && p.isStopWord(p.token.text) }

// wordList parses consecutive words, which in dialect 1 bind more tightly than any operator. The first word must not be
// a stop word. Outside a phrase, only the first two can be numbers.
func (p *parser) wordList(kind Kind) *Node {
	if p.atStopWord() {
		p.syntaxError()
	}
	first := p.leaf(Term, p.value(p.expect(word, number)))
	if !p.at(word, number) || p.atStopWord() {
		return first
	}
	list := p.node(kind, first)
	for ; p.at(word) || p.at(number) && (kind == Phrase || len(list.Children) == 1); p.advance() {
		if !p.atStopWord() {
			list.Children = append(list.Children, p.leaf(Term, p.value(p.token)))
		}
	}
	return list
}

// phraseOfTokens parses a phrase in dialect 1, whose quotes are tokens.
func (p *parser) phraseOfTokens() *Node {
	p.advance()
	if p.dialect > 1 { // The quote is not closed.
		p.syntaxError()
	}
	n := p.wordList(Phrase)
	p.expect('"')
	n.Verbatim = true
	for _, child := range n.Children {
		child.Verbatim = true
	}
	return n
}

// phrase parses a phrase in dialect 2, which is split like the text of a document.
func (p *parser) phrase() *Node {
	rest := []byte(p.advance().text)
	if len(rest) == 0 {
		return p.leaf(Term, "")
	}
	n := p.node(Phrase)
	var next []byte
	for len(rest) > 0 && p.err == nil {
		next, rest = text.AppendWord(next[:0], rest)
		if len(next) > 0 && !p.isStopWord(string(next)) {
			term := p.leaf(Term, string(next))
			term.Verbatim = true
			n.Children = append(n.Children, term)
		}
	}
	if len(n.Children) == 0 {
		n.Kind = Nothing
	}
	return n
}

// quoteUnescaper removes the escapes that a wildcard pattern needs only because it is in quotes.
var quoteUnescaper = strings.NewReplacer(`\\`, `\\`, `\'`, `'`)

func (p *parser) pattern() *Node {
	if p.dialect == 1 && p.token.isParameter {
		p.syntaxError()
	}
	t := p.advance()
	switch {
	case t.kind != Wildcard:
		return p.leaf(t.kind, p.term(t))
	case t.isParameter:
		return p.leaf(Wildcard, p.value(t))
	}
	return p.leaf(Wildcard, quoteUnescaper.Replace(t.text))
}

func (p *parser) fuzzy() *Node {
	n := p.node(Fuzzy)
	n.AllowsEmpty = p.dialect > 1
	for ; n.Edits < maxEdits && p.at('%'); p.advance() {
		n.Edits++
	}
	n.Text = p.term(p.operand(word, number, quoted))
	for range n.Edits {
		p.expect('%')
	}
	if len(n.Text) > MaxFuzzyBytes {
		p.reject("ERR a fuzzy term is longer than %d bytes", MaxFuzzyBytes)
	}
	return n
}

// tags parses a list of tags in braces.
func (p *parser) tags() *Node {
	p.advance()
	n := p.node(Tags, p.tag())
	for p.at('|') {
		p.advance()
		n.Children = append(n.Children, p.tag())
	}
	if p.dialect > 1 {
		p.expect('}')
	}
	for p.dialect == 1 && p.at('}') { // Dialect 1 allows any number of them.
		p.advance()
	}
	return n
}

// tag parses a pattern, or words that it joins with single spaces.
func (p *parser) tag() *Node {
	if p.at(pattern) {
		return p.pattern()
	}
	parts := append(make([]string, 0, 4), p.tagWord())
	for p.at(word, number, quoted, parameter) {
		parts = append(parts, p.tagWord())
	}
	n := p.leaf(Term, strings.Join(parts, " "))
	n.IsJoined = len(parts) > 1
	return n
}

// tagWord parses a part of a tag.
func (p *parser) tagWord() string { return p.term(p.operand(word, number, quoted)) }

// term returns the text of a word or a tag. Unlike parser.value, it also removes the escapes in a parameter.
func (p *parser) term(t token) string {
	if t.isParameter {
		return unescape(p.value(t))
	}
	return p.value(t)
}
