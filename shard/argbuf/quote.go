package argbuf

import "fmt"

// escapeLetters are the letters of bytes that have one behind a backslash.
var escapeLetters = map[byte]byte{'\\': '\\', '"': '"', '\n': 'n', '\r': 'r', '\t': 't', '\a': 'a', '\b': 'b'}

// AppendQuoted appends a word in quotes, in visible ASCII characters, as Redis shows it to people.
func AppendQuoted(dst, arg []byte) []byte {
	dst = append(dst, '"')
	for _, b := range arg {
		switch letter, special := escapeLetters[b]; {
		case special:
			dst = append(dst, '\\', letter)
		case b < ' ' || b > '~':
			dst = fmt.Appendf(dst, `\x%02x`, b)
		default:
			dst = append(dst, b)
		}
	}
	return append(dst, '"')
}
