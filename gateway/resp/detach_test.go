package resp

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// detacher feeds a stream to a parser in chunks, and reads large bulks into separate buffers.
type detacher struct {
	parser   Parser
	lim      *Limits
	tail     []byte // unconsumed bytes of a partial command
	bulk     []byte // bytes of the detached bulk so far
	missing  int    // bytes still missing from the detached bulk and its terminator
	detached int
	outcome
}

func (l *detacher) chunk(b []byte) {
	if l.missing > 0 {
		n := min(l.missing, len(b))
		l.bulk, l.missing, b = append(l.bulk, b[:n]...), l.missing-n, b[n:]
		if l.missing > 0 {
			return
		}
		l.parser.Attach(l.bulk[:len(l.bulk)-bulkTrailer])
	}
	buf := append(bytes.Clone(l.tail), b...)
	n, err := feedBuffer(&l.parser, buf, l.lim, &l.outcome)
	if l.err = err; err != "" {
		return
	}
	l.tail = bytes.Clone(buf[n:])
	if begin, size := l.parser.Detach(buf[n:], l.lim); size > 0 {
		l.detached++
		l.bulk, l.missing, l.tail = bytes.Clone(begin), size+bulkTrailer-len(begin), nil
	}
	clear(buf)
}

// Commands parse correctly for any argument size and any split of the stream.
func TestDetachedArgsWithAnySplit(t *testing.T) {
	detached := 0
	rapid.Check(t, func(t *rapid.T) {
		word := rapid.Custom(func(t *rapid.T) string {
			n := rapid.SampledFrom([]int{0, 1, 7, LargeBulk - 1, LargeBulk, LargeBulk + 1, 3 * LargeBulk}).Draw(t,
				"size")
			return strings.Repeat(string(rapid.ByteRange('a', 'z').Draw(t, "letter")), n)
		})
		commands := rapid.SliceOfN(rapid.SliceOfN(word, 1, 6), 1, 5).Draw(t, "commands")
		var stream []byte
		for _, c := range commands {
			stream = append(stream, encode(c...)...)
		}
		lim := DefaultLimits()
		l := detacher{lim: &lim}
		from := 0
		for _, to := range append(drawCuts(t, len(stream)), len(stream)) {
			l.chunk(stream[from:to])
			from = to
		}
		if !slices.EqualFunc(l.commands, commands, slices.Equal[[]string]) || l.err != "" || len(l.tail)+l.missing > 0 {
			t.Fatalf("parsed %d of %d commands, error %q, %d bytes left",
				len(l.commands), len(commands), l.err, len(l.tail))
		}
		detached += l.detached
	})
	if detached == 0 {
		t.Error("no bulk was detached")
	}
}

// Detached arguments count toward MaxQuery.
func TestDetachedArgsCountTowardQueryLimit(t *testing.T) {
	lim := DefaultLimits()
	lim.MaxQuery = 3 * LargeBulk
	large := strings.Repeat("x", LargeBulk)
	for n, want := range map[int]string{2: "", 3: ErrQuerySize.Error()} {
		l := detacher{lim: &lim}
		stream := encode(slices.Repeat([]string{large}, n)...)
		for chunk := range slices.Chunk(stream, 1000) {
			if l.chunk(chunk); l.err != "" {
				break
			}
		}
		if l.err != want || want == "" && len(l.commands) != 1 {
			t.Errorf("%d large arguments: got %q and %d commands, want %q", n, l.err, len(l.commands), want)
		}
	}
}

// A bulk is not detached if it is small, exceeds the limits, or has an incomplete header.
func TestOnlyLargeBulksAreDetached(t *testing.T) {
	for _, c := range []struct {
		in     string
		unauth bool
	}{
		{"", false}, {"*2\r\n", false}, {"*2\r\n$40000\r", false}, {"*2\r\n$40\r\nabc", false},
		{"SET abc", false}, {"*2\r\n$16384\r\n", true}, {"*2\r\n$1073741820\r\n", false},
	} {
		lim := DefaultLimits()
		lim.Unauthenticated, lim.MaxBulk = c.unauth, lim.MaxQuery
		var p Parser
		n, err := feedBuffer(&p, []byte(c.in), &lim, new(outcome))
		if _, size := p.Detach([]byte(c.in)[n:], &lim); size != 0 || err != "" {
			t.Errorf("%q: detached %d bytes, %s", c.in, size, err)
		}
	}
}
