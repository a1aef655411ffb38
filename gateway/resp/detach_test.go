package resp

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// detacher feeds a stream to a parser in chunks, and reads large bulk strings into separate buffers.
type detacher struct {
	parser   Parser
	lim      *Limits
	tail     []byte // unconsumed bytes of a partial command
	bulk     []byte // bytes of the detached bulk string received so far
	missing  int    // bytes still missing from the detached bulk string and its terminator
	detached int
	outcome
}

func (d *detacher) chunk(b []byte) {
	if d.missing > 0 {
		n := min(d.missing, len(b))
		d.bulk, d.missing, b = append(d.bulk, b[:n]...), d.missing-n, b[n:]
		if d.missing > 0 {
			return
		}
		d.parser.Attach(d.bulk[:len(d.bulk)-bulkTrailer])
	}
	buf := append(bytes.Clone(d.tail), b...)
	n, err := feedBuffer(&d.parser, buf, d.lim, &d.outcome)
	if d.err = err; err != "" {
		return
	}
	d.tail = bytes.Clone(buf[n:])
	if prefix, size := d.parser.Detach(buf[n:], d.lim); size > 0 {
		d.detached++
		d.bulk, d.missing, d.tail = bytes.Clone(prefix), size+bulkTrailer-len(prefix), nil
	}
	clear(buf)
}

// Commands parse correctly for any argument size and any split of the stream.
func TestDetachedArgsWithAnySplit(t *testing.T) {
	detached := 0
	rapid.Check(t, func(t *rapid.T) {
		arg := rapid.Custom(func(t *rapid.T) string {
			n := rapid.SampledFrom([]int{0, 1, 7, LargeBulk - 1, LargeBulk, LargeBulk + 1, 3 * LargeBulk}).Draw(t,
				"size")
			return strings.Repeat(string(rapid.ByteRange('a', 'z').Draw(t, "letter")), n)
		})
		commands := rapid.SliceOfN(rapid.SliceOfN(arg, 1, 6), 1, 5).Draw(t, "commands")
		var stream []byte
		for _, c := range commands {
			stream = append(stream, encode(c...)...)
		}
		lim := DefaultLimits()
		d := detacher{lim: &lim}
		from := 0
		for _, to := range append(drawCuts(t, len(stream)), len(stream)) {
			d.chunk(stream[from:to])
			from = to
		}
		if !slices.EqualFunc(d.commands, commands, slices.Equal[[]string]) || d.err != "" || len(d.tail)+d.missing > 0 {
			t.Fatalf("parsed %d of %d commands, error %q, %d bytes left",
				len(d.commands), len(commands), d.err, len(d.tail))
		}
		detached += d.detached
	})
	if detached == 0 {
		t.Error("no bulk string was detached")
	}
}

// Detached arguments count toward MaxQuery.
func TestDetachedArgsCountTowardQueryLimit(t *testing.T) {
	lim := DefaultLimits()
	lim.MaxQuery = 3 * LargeBulk
	large := strings.Repeat("x", LargeBulk)
	for n, want := range map[int]string{2: "", 3: ErrQuerySize.Error()} {
		d := detacher{lim: &lim}
		stream := encode(slices.Repeat([]string{large}, n)...)
		for chunk := range slices.Chunk(stream, 1000) {
			d.chunk(chunk)
			if d.err != "" {
				break
			}
		}
		if d.err != want || want == "" && len(d.commands) != 1 {
			t.Errorf("%d large arguments: got %q and %d commands, want %q", n, d.err, len(d.commands), want)
		}
	}
}

// A bulk string is not detached if it is small, exceeds the limits, or has an incomplete header.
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
