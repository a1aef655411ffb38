package script

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/coordinator/lua/numeric"
	"github.com/troupedb/troupe/coordinator/lua/stdlib"
	quoting "github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	// defaultMaxLen is how many bytes of a value or reply the debugger shows by default, and minMaxLen is the lowest
	// limit that can be set.
	defaultMaxLen = 256
	minMaxLen     = 60
	// maxLog is the approximate limit, in bytes, on the output between two prompts and on a single value.
	maxLog = 16 << 20
	// maxShownDepth limits the depth of the tables that are shown, and maxShownArgs the number of command arguments.
	maxShownDepth = 10
	maxShownArgs  = 10
)

// Log buffers the debugger's output until the next prompt.
type Log struct {
	lines     []string
	bytes     int
	maxLen    int  // the truncation limit; 0 means defaultMaxLen, and -1 means no limit
	hintShown bool // The user has been told about maxlen.
}

// Add appends lines. Output beyond maxLog is dropped.
func (l *Log) Add(lines ...string) {
	for _, line := range lines {
		if l.isFull() {
			return
		}
		if l.bytes += len(line) + 1; l.bytes > maxLog {
			line = "<hint> The output is too long and was truncated."
		}
		l.lines = append(l.lines, strings.NewReplacer("\r", " ", "\n", " ").Replace(line))
	}
}

func (l *Log) isFull() bool { return l.bytes > maxLog }

// Drain returns the buffered lines, which contain no line breaks, and empties the log.
func (l *Log) Drain() (lines []string) {
	lines, l.lines, l.bytes = l.lines, nil, 0
	return lines
}

func (l *Log) limit() int { return cmp.Or(l.maxLen, defaultMaxLen) }

func (l *Log) addTrimmed(line []byte) {
	if l.maxLen < 0 || len(line) <= l.limit() {
		l.Add(string(line))
		return
	}
	l.Add(string(line[:l.limit()]) + " ...")
	if !l.hintShown {
		l.hintShown = true
		l.Add("<hint> The above reply was trimmed. Use 'maxlen 0' to disable trimming.")
	}
}

func (l *Log) setMaxLen(args []string) {
	if len(args) == 1 {
		l.hintShown, l.maxLen = true, -1
		if n := intArg(args, 0, 0); n != 0 {
			l.maxLen = max(n, minMaxLen)
		}
	}
	if l.maxLen < 0 {
		l.Add("<value> replies are unlimited.")
	} else {
		l.Add(fmt.Sprintf("<value> replies are truncated at %d bytes.", l.limit()))
	}
}

func showCall(args [][]byte) string {
	text := []byte("<redis>")
	for i, arg := range args {
		if i == maxShownArgs {
			return fmt.Sprintf("%s ... (%d more)", text, len(args)-i)
		}
		text = append(append(text, ' '), arg...)
	}
	return string(text)
}

// showReply appends the first reply in b in the debugger's format, and returns the rest of b.
func showReply(text, b []byte) (shown, rest []byte) {
	v, rest := reply.Parse(b)
	switch {
	case v.Kind == '_':
		return append(text, "(null)"...), rest
	case v.Null():
		return append(text, "NULL"...), rest
	case v.Kind == ':':
		return strconv.AppendInt(text, v.Int, 10), rest
	case v.Kind == '+', v.Kind == '-':
		return quoting.AppendQuoted(text, append([]byte{v.Kind}, v.Bulk...)), rest
	case v.Kind == '#' && v.Bulk[0] == 't':
		return append(text, "#true"...), rest
	case v.Kind == '#':
		return append(text, "#false"...), rest
	case v.Kind == ',':
		return fmt.Appendf(text, "(double) %s", v.Bulk), rest
	}
	brackets, ok := map[byte][2]string{'*': {"[", "]"}, '~': {"~(", ")"}, '%': {"{", "}"}}[v.Kind]
	if !ok {
		return quoting.AppendQuoted(text, v.Bulk), rest
	}
	text = append(text, brackets[0]...)
	for i := range v.Len {
		if v.Kind == '%' && i%2 == 1 {
			text = append(text, " => "...)
		} else if i > 0 {
			text = append(text, ',')
		}
		text, rest = showReply(text, rest)
	}
	return append(text, brackets[1]...), rest
}

// showValue appends a Lua value in the debugger's format.
func showValue(text []byte, s *lua.State, v lua.Value, depth int) []byte {
	if depth == maxShownDepth {
		return append(text, "<max recursion level reached! Nested table?>"...)
	}
	switch v.Type() {
	case lua.TypeString:
		shown := v.Bytes()[:min(len(v.Text()), max(maxLog-len(text), 0))]
		s.Work(len(shown))
		return quoting.AppendQuoted(text, shown)
	case lua.TypeNumber:
		return numeric.AppendG(text, v.Number(), 6)
	case lua.TypeBoolean, lua.TypeNil:
		return append(text, stdlib.ToString(s, v).Text()...)
	case lua.TypeTable:
		return showTable(text, s, v.Table(), depth)
	case lua.TypeUserdata:
		return fmt.Appendf(text, `"light-userdata@%s"`, stdlib.Address(s, v))
	}
	return fmt.Appendf(text, `"%s@%s"`, v.Type(), stdlib.Address(s, v))
}

func showTable(text []byte, s *lua.State, t *lua.Table, depth int) []byte {
	isArray, n := true, 0
	for key := range s.All(t) {
		n++
		isArray = isArray && s.RawEqual(key, lua.Int(n))
	}
	text = append(text, '{')
	for key, value := range s.All(t) {
		if len(text) >= maxLog {
			break
		}
		if !isArray {
			text = append(showValue(append(text, '['), s, key, depth+1), "]="...)
		}
		text = showValue(text, s, value, depth+1)
		if n--; n > 0 {
			text = append(text, "; "...)
		}
	}
	return append(text, '}')
}
