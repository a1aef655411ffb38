package resp

import (
	"bytes"
	"fmt"
	"strings"
)

// encode returns args as a multibulk request.
func encode(args ...string) []byte {
	b := fmt.Appendf(nil, "*%d\r\n", len(args))
	for _, a := range args {
		b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(a), a)
	}
	return b
}

// outcome is the result of parsing a stream.
type outcome struct {
	commands [][]string
	err      string // the error that ended parsing, if any
	rest     int    // bytes of a trailing partial command, if there was no error
}

func (o outcome) String() string {
	var b strings.Builder
	for _, c := range o.commands {
		fmt.Fprintf(&b, "%.300q\n", c)
	}
	if o.err != "" {
		return b.String() + "error: " + o.err
	}
	return b.String() + fmt.Sprintf("rest: %d", o.rest)
}

func copyArgs(args [][]byte) []string {
	c := make([]string, len(args))
	for i, a := range args {
		c[i] = string(a)
	}
	return c
}

// feed passes stream to a parser in chunks, split at the offsets in cuts. Before each chunk, the unconsumed tail moves
// to a new buffer and the old buffer is overwritten.
func feed(stream []byte, lim *Limits, cuts ...int) (o outcome) {
	var p Parser
	var tail []byte
	from := 0
	for _, to := range append(cuts, len(stream)) {
		buf := append(bytes.Clone(tail), stream[from:to]...)
		from = to
		var n int
		n, o.err = feedBuffer(&p, buf, lim, &o)
		if o.err != "" {
			return o
		}
		tail = bytes.Clone(buf[n:])
		for i := range buf {
			buf[i] = 0xEE
		}
	}
	o.rest = len(tail)
	return o
}

// feedBuffer calls Next until it needs more input, and returns the number of bytes consumed.
func feedBuffer(p *Parser, buf []byte, lim *Limits, o *outcome) (consumed int, errText string) {
	for {
		args, n, err := p.Next(buf[consumed:], lim)
		if n < 0 || n > len(buf)-consumed {
			panic(fmt.Sprintf("Next consumed %d of %d bytes", n, len(buf)-consumed))
		}
		consumed += n
		if err != nil {
			return consumed, err.Error()
		}
		if len(args) == 0 {
			return consumed, ""
		}
		o.commands = append(o.commands, copyArgs(args))
	}
}

// everyByte returns the offsets that split stream into single bytes.
func everyByte(stream []byte) []int {
	cuts := make([]int, 0, len(stream))
	for i := 1; i < len(stream); i++ {
		cuts = append(cuts, i)
	}
	return cuts
}
