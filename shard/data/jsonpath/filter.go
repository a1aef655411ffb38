package jsonpath

import (
	"bytes"
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/troupedb/troupe/shard/data/jsondoc"
)

// satisfies reports whether v satisfies f.
func (m *Matcher) satisfies(f filter, v, root jsondoc.Value) bool {
	for _, all := range f {
		held := 0
		for held < len(all) && m.spend(1) && m.holds(&all[held], v, root) {
			held++
		}
		if held == len(all) || m.Work < 0 {
			return m.Work >= 0
		}
	}
	return false
}

func (m *Matcher) holds(c *condition, v, root jsondoc.Value) bool {
	if c.group != nil {
		return m.satisfies(c.group, v, root)
	}
	start := len(m.found)
	defer func() { m.found = m.found[:start] }()
	m.evaluate(&c.left, v, root)
	middle := len(m.found)
	if c.operator == "" {
		return middle > start
	}
	m.evaluate(&c.right, v, root)
	for _, right := range m.found[middle:] {
		for i := start; i < middle && m.Work >= 0; i++ {
			if m.compare(c, m.found[i], right) {
				return c.operator != "!="
			}
		}
	}
	return c.operator == "!="
}

// evaluate appends the values of an operand to m.found.
func (m *Matcher) evaluate(o *operand, v, root jsondoc.Value) {
	switch o.origin {
	case '@':
		m.follow(o.steps, v, v) // As in RedisJSON, "$" stands for v in a filter within this operand.
	case '$':
		m.evaluateFromRoot(o, root)
	default:
		m.follow(nil, o.constant, root)
	}
}

func (m *Matcher) evaluateFromRoot(o *operand, root jsondoc.Value) {
	if o.cachedIn == m.search {
		for _, v := range o.cached {
			m.follow(nil, v, root)
		}
		return
	}
	start := len(m.found)
	m.follow(o.steps, root, root)
	if root.Depth() == 0 && len(m.found) <= start+1 {
		o.cached, o.cachedIn = slices.Clone(m.found[start:]), m.search
	}
}

// compare applies the operator of c to two values. It treats != like ==.
func (m *Matcher) compare(c *condition, left, right jsondoc.Value) bool {
	work := min(left.Size(), right.Size())
	if !left.IsContainer() {
		work /= bytesPerWork
	}
	switch {
	case !m.spend(1 + work):
		return false
	case c.operator == "==" || c.operator == "!=":
		return jsondoc.Equal(left, right)
	case c.operator == "=~": // In RedisJSON 8.8, neither a constant text nor a pattern with an escape ever matches.
		return c.left.origin != 0 && !c.right.isEscaped && left.Kind() == jsondoc.String &&
			right.Kind() == jsondoc.String && m.matchesPattern(c, left.Text(), right.Text())
	}
	order, ok := jsondoc.Compare(left, right)
	return ok && (order < 0 && c.operator[0] == '<' || order > 0 && c.operator[0] == '>' ||
		order == 0 && len(c.operator) > 1)
}

const (
	// maxPatternBytes limits a regular expression, because its parsed form can be thousands of times as large.
	maxPatternBytes = 4096
	// compileWork is the work of compiling one byte or one instruction of a regular expression.
	compileWork = 32
	// stepsPerWork applies to the worst case of a match, in which each byte of the text runs each instruction.
	stepsPerWork = 4
	// classWork is the work of parsing a Unicode class such as \pL, and foldWork that of finding the other case of one
	// character in a range.
	classWork = 1 << 15
	foldWork  = 8
	// runesPerInstruction is how many bounds of a character class take the memory of one instruction.
	runesPerInstruction = 8
)

// compiledPattern is the last pattern that a condition has used.
type compiledPattern struct {
	text   []byte
	regexp *regexp.Regexp // nil if the text is invalid
	size   int            // an estimate of the number of instructions; 0 if there is no pattern yet
}

// matchesPattern reports whether a part of text matches a regular expression. An invalid one matches nothing.
func (m *Matcher) matchesPattern(c *condition, text, pattern []byte) bool {
	if len(pattern) > maxPatternBytes {
		m.Work = -1
		return false
	}
	if c.pattern.size == 0 || !bytes.Equal(pattern, c.pattern.text) {
		c.pattern = m.compile(pattern)
	}
	return c.pattern.regexp != nil && m.spend(1+len(text)*c.pattern.size/stepsPerWork) && c.pattern.regexp.Match(text)
}

// compile returns the zero value if it runs out of work.
func (m *Matcher) compile(pattern []byte) compiledPattern {
	if !m.spend(parseWork(pattern)) {
		return compiledPattern{}
	}
	tree, err := syntax.Parse(string(pattern), syntax.Perl)
	if isUnsupported(pattern, err) {
		m.Work, m.err = -1, ErrPattern
		return compiledPattern{}
	}
	if err != nil {
		return compiledPattern{text: pattern, size: 1}
	}
	size := instructions(tree)
	if !m.spend(compileWork * size) {
		return compiledPattern{}
	}
	compiled, _ := regexp.Compile(string(pattern)) // It has just been parsed.
	return compiledPattern{pattern, compiled, size}
}

// parseWork estimates the work of parsing a regular expression. If that ignores case, the parser visits every
// character of each range.
func parseWork(pattern []byte) int {
	classes := bytes.Count(pattern, []byte(`\p`)) + bytes.Count(pattern, []byte(`\P`))
	work := compileWork*(1+len(pattern)) + classWork*classes
	if !ignoresCase.Match(pattern) {
		return work
	}
	for _, afterDash := range bytes.Split(pattern, []byte("-"))[1:] {
		last, _ := utf8.DecodeRune(afterDash)
		if bytes.HasPrefix(afterDash, []byte(`\x{`)) {
			last = utf8.MaxRune
		}
		work += foldWork * int(min(last, lastCasedRune))
	}
	return work
}

// lastCasedRune is above every character that has another case.
const lastCasedRune = 0x1ffff

var ignoresCase = regexp.MustCompile(`\(\?[a-zA-Z]*i`)

// classOperation finds an intersection or a difference of character classes.
var classOperation = regexp.MustCompile(`\[[^]]+(&&|--|~~)[^]]`)

// isUnsupported reports whether package regexp would reject or misread a pattern that RedisJSON may accept.
func isUnsupported(pattern []byte, parseErr error) bool {
	if err, ok := errors.AsType[*syntax.Error](parseErr); ok {
		return err.Code == syntax.ErrInvalidRepeatSize ||
			err.Code == syntax.ErrInvalidPerlOp && strings.ContainsAny(err.Expr, "xuR")
	}
	return classOperation.Match(pattern)
}

// instructions estimates the size of a compiled regular expression, in which counted repetitions are written out.
func instructions(tree *syntax.Regexp) int {
	n := 1 + len(tree.Rune)/runesPerInstruction
	if tree.Op == syntax.OpLiteral {
		n = len(tree.Rune)
	}
	for _, sub := range tree.Sub {
		n += instructions(sub)
	}
	return n * max(1, tree.Min, tree.Max)
}
