package commandtest

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
)

// Value is a RESP value. Recordings store it in a single-line text form: 12 "bulk" +status -error null [array] ~[set]
// %[key value ...].
type Value struct {
	Kind  byte   // RESP3's type byte; '_' for every null
	Text  string // set for '$', '+', '-' and ':'
	Elems []Value
}

// Get returns the value stored under key in the map v.
func (v Value) Get(key string) (Value, bool) {
	for i := 0; v.Kind == '%' && i+1 < len(v.Elems); i += 2 {
		if v.Elems[i].Text == key {
			return v.Elems[i+1], true
		}
	}
	return Value{}, false
}

func (v Value) String() string {
	var b strings.Builder
	v.append(&b)
	return b.String()
}

func (v Value) append(b *strings.Builder) {
	switch v.Kind {
	case '_':
		b.WriteString("null")
	case ':':
		b.WriteString(v.Text)
	case '$':
		b.WriteString(quoteText(v.Text))
	case '+', '-':
		b.WriteByte(v.Kind)
		b.WriteString(quoteIfNeeded(v.Text))
	default:
		b.WriteString(openBrackets[v.Kind])
		for i, elem := range v.Elems {
			if i > 0 {
				b.WriteByte(' ')
			}
			elem.append(b)
		}
		b.WriteByte(']')
	}
}

var openBrackets = map[byte]string{'*': "[", '~': "~[", '%': "%["}

func quoteText(s string) string {
	if s == mask {
		return `"` + mask + `"`
	}
	return strconv.QuoteToASCII(s)
}

func quoteIfNeeded(s string) string {
	if s == "" || strings.ContainsAny(s, " []\"") {
		return strconv.QuoteToASCII(s)
	}
	return s
}

// ParseRESP parses data, which must contain exactly one RESP value.
func ParseRESP(data []byte) (Value, error) {
	in := bufio.NewReader(bytes.NewReader(data))
	v, err := readValue(in, len(data))
	if rest, _ := io.ReadAll(in); err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d trailing bytes after the reply", len(rest))
	}
	return v, err
}

func readValue(in *bufio.Reader, limit int) (Value, error) {
	head, err := reply.Read(in, limit)
	switch {
	case err != nil:
		return Value{}, err
	case head.Null():
		return Value{Kind: '_'}, nil
	case strings.IndexByte("+-:$*~%", head.Kind) < 0:
		return Value{}, fmt.Errorf("reply type %q has no text form", head.Kind)
	}
	v := Value{Kind: head.Kind, Text: string(head.Bulk)}
	for range head.Len {
		elem, err := readValue(in, limit)
		if err != nil {
			return Value{}, err
		}
		v.Elems = append(v.Elems, elem)
	}
	return v, nil
}

// ParseText parses the text form of a value.
func ParseText(s string) (Value, error) {
	v, rest, err := parseText(s)
	if err == nil && rest != "" {
		err = fmt.Errorf("trailing text %.40q after the value", rest)
	}
	return v, err
}

func parseText(s string) (Value, string, error) {
	for kind, open := range openBrackets {
		if rest, ok := strings.CutPrefix(s, open); ok {
			return parseTextElems(kind, rest)
		}
	}
	if s != "" && (s[0] == '+' || s[0] == '-') && !startsWithDigit(s[1:]) {
		text, rest, err := parseWord(s[1:])
		return Value{Kind: s[0], Text: text}, rest, err
	}
	if s != "" && s[0] == '"' {
		text, rest, err := parseWord(s)
		return Value{Kind: '$', Text: text}, rest, err
	}
	text, rest, err := parseWord(s)
	if text == "null" {
		return Value{Kind: '_'}, rest, err
	}
	return Value{Kind: ':', Text: text}, rest, err
}

func startsWithDigit(s string) bool { return s != "" && s[0] >= '0' && s[0] <= '9' }

func parseWord(s string) (word, rest string, err error) {
	if strings.HasPrefix(s, `"`) {
		quoted, err := strconv.QuotedPrefix(s)
		if err != nil {
			return "", "", fmt.Errorf("in %.40q: %w", s, err)
		}
		word, err = strconv.Unquote(quoted)
		return word, s[len(quoted):], err
	}
	end := strings.IndexAny(s, " ]")
	if end < 0 {
		end = len(s)
	}
	if end == 0 {
		return "", "", fmt.Errorf("expected a token in %.40q", s)
	}
	return s[:end], s[end:], nil
}

func parseTextElems(kind byte, s string) (Value, string, error) {
	v := Value{Kind: kind}
	for {
		s = strings.TrimPrefix(s, " ")
		if rest, ok := strings.CutPrefix(s, "]"); ok {
			return v, rest, nil
		}
		elem, rest, err := parseText(s)
		if err != nil {
			return Value{}, "", err
		}
		v.Elems = append(v.Elems, elem)
		s = rest
	}
}
