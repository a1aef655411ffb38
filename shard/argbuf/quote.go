package argbuf

import "fmt"

// escapeLetters maps bytes to the character that follows the backslash in their escape sequence.
var escapeLetters = map[byte]byte{'\\': '\\', '"': '"', '\n': 'n', '\r': 'r', '\t': 't', '\a': 'a', '\b': 'b'}

// AppendQuoted appends arg in double quotes, using only printable ASCII characters, the way Redis displays it.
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
