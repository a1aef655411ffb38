package jsondoc

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Each byte of escapeLetters, after a backslash, stands for the byte at the same index of escapedBytes.
const (
	escapeLetters = `"\bfnrt/`
	escapedBytes  = "\"\\\b\f\n\r\t/"
)

const invalidEscape = "invalid escape"

// needsEscape reports whether c must not appear in a JSON string as it is.
func needsEscape(c byte) bool { return c < ' ' || c == '"' || c == '\\' }

// plainPrefix returns the bytes of text that precede the first one that needs an escape.
func plainPrefix(text []byte) []byte {
	for i, c := range text {
		if needsEscape(c) {
			return text[:i]
		}
	}
	return text
}

func (p *parser) string() {
	p.pos++
	var unescaped []byte // all that precedes plain
	for p.err == nil {
		plain := plainPrefix(p.text[p.pos:])
		p.pos += len(plain)
		switch {
		case p.accept('"'):
			p.concat(unescaped, plain)
			return
		case p.accept('\\'):
			unescaped = utf8.AppendRune(append(unescaped, plain...), p.escape())
		default:
			p.unexpected(`control character (\u0000-\u001F) found while parsing a string`, endInString)
		}
	}
}

// escape reads what follows a backslash.
func (p *parser) escape() rune {
	if p.accept('u') {
		return p.unicodeEscape()
	}
	if p.pos < len(p.text) {
		if i := strings.IndexByte(escapeLetters, p.text[p.pos]); i >= 0 {
			p.pos++
			return rune(escapedBytes[i])
		}
	}
	p.unexpected(invalidEscape, endInString)
	return 0
}

// unicodeEscape reads what follows \u, including the second half of a surrogate pair.
func (p *parser) unicodeEscape() rune {
	const firstTrailingSurrogate = 0xdc00
	r := p.hexadecimal()
	if !utf16.IsSurrogate(r) {
		return r
	}
	if r < firstTrailingSurrogate {
		if !p.accept('\\') || !p.accept('u') {
			p.unexpected("unexpected end of hex escape", endInString)
			return 0
		}
		if r = utf16.DecodeRune(r, p.hexadecimal()); r != utf8.RuneError {
			return r
		}
	}
	p.fail("lone leading surrogate in hex escape")
	return 0
}

func (p *parser) hexadecimal() rune {
	const digits = 4
	if p.pos += digits; p.pos > len(p.text) {
		p.fail(endInString)
		return 0
	}
	n, err := strconv.ParseUint(string(p.text[p.pos-digits:p.pos]), 16, 16)
	if err != nil {
		p.fail(invalidEscape)
	}
	return rune(n)
}
