package argbuf

// Split splits a line into arguments, using the quoting rules of inline commands and redis.conf. ok is false if the
// quotes are unbalanced.
func Split(line string) (args []string, ok bool) {
	b := []byte(line)
	if !SplitInPlace(b, func(from, to int) { args = append(args, string(b[from:to])) }) {
		return nil, false
	}
	return args, true
}

// SplitInPlace splits line by the same rules as Split, calling emit with the bounds of each argument instead of copying
// it. It returns false if the quotes are unbalanced. Quoted text is decoded in place, which is possible because
// decoding never makes it longer.
func SplitInPlace(line []byte, emit func(from, to int)) bool {
	for i := 0; ; {
		for i < len(line) && isSpace(line[i]) {
			i++
		}
		if i == len(line) {
			return true
		}
		end, next, ok := token(line, i)
		if !ok {
			return false
		}
		emit(i, end)
		i = next
	}
}

// token reads the argument that starts at line[i]. An argument ends at white space or at a closing quote. The decoded
// bytes are line[i:end], and parsing continues at next.
func token(line []byte, i int) (end, next int, ok bool) {
	for ; i < len(line); i++ {
		switch line[i] {
		// As in Redis, \v and \f are skipped between arguments, but do not end an unquoted argument.
		case ' ', '\t', '\r', '\n':
			return i, i, true
		case '"':
			return doubleQuoted(line, i)
		case '\'':
			return singleQuoted(line, i)
		}
	}
	return i, i, true
}

// doubleQuoted decodes, in place, the quoted text that starts with the '"' at line[i].
func doubleQuoted(line []byte, i int) (end, next int, ok bool) {
	w := i
	for i++; i < len(line); i++ {
		c := line[i]
		if c == '"' {
			return w, i + 1, closesArgument(line, i)
		}
		if c == '\\' && i+1 < len(line) {
			i++
			c = unescape(line[i])
			if v, ok := hexByte(line[i:]); ok {
				c = v
				i += 2
			}
		}
		line[w] = c
		w++
	}
	return 0, 0, false
}

// singleQuoted decodes, in place, the quoted text that starts with the single quote at line[i]. The only escape is \'.
func singleQuoted(line []byte, i int) (end, next int, ok bool) {
	w := i
	for i++; i < len(line); i++ {
		c := line[i]
		if c == '\'' {
			return w, i + 1, closesArgument(line, i)
		}
		if c == '\\' && i+1 < len(line) && line[i+1] == '\'' {
			i++
			c = '\''
		}
		line[w] = c
		w++
	}
	return 0, 0, false
}

// closesArgument reports whether the quote at line[i] is followed by white space or the end of the line, as a closing
// quote must be.
func closesArgument(line []byte, i int) bool {
	return i+1 == len(line) || isSpace(line[i+1])
}

// isSpace is C's isspace in the C locale.
func isSpace(c byte) bool {
	return c == ' ' || ('\t' <= c && c <= '\r')
}

func unescape(c byte) byte {
	switch c {
	case 'n':
		return '\n'
	case 'r':
		return '\r'
	case 't':
		return '\t'
	case 'b':
		return '\b'
	case 'a':
		return '\a'
	}
	return c
}

// hexByte decodes the xHH part of a \xHH escape.
func hexByte(s []byte) (v byte, ok bool) {
	if len(s) < 3 || s[0] != 'x' {
		return 0, false
	}
	high, ok1 := hexDigit(s[1])
	low, ok2 := hexDigit(s[2])
	return high<<4 | low, ok1 && ok2
}

func hexDigit(c byte) (v byte, ok bool) {
	switch {
	case '0' <= c && c <= '9':
		return c - '0', true
	case 'a' <= c && c <= 'f':
		return c - 'a' + 10, true
	case 'A' <= c && c <= 'F':
		return c - 'A' + 10, true
	}
	return 0, false
}
