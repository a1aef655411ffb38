package resp

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func diff(t *testing.T, desc string, got, want outcome) {
	t.Helper()
	if got.String() != want.String() {
		t.Errorf("%s:\n got %.2000s\nwant %.2000s", desc, got, want)
	}
}

func TestCasesAgainstModel(t *testing.T) {
	for _, c := range streamCases {
		lim := c.limits()
		diff(t, c.String(), feed([]byte(c.in), &lim), model([]byte(c.in), &lim))
	}
}

// maxSplitStreamLen is the maximum length of a stream that is split at every offset, because that takes quadratic time.
const maxSplitStreamLen = 400

func TestSplitAtEveryByte(t *testing.T) {
	for _, c := range streamCases {
		stream := []byte(c.in)
		if len(stream) > maxSplitStreamLen {
			continue
		}
		lim := c.limits()
		want := model(stream, &lim)
		diff(t, c.String()+", byte by byte", feed(stream, &lim, everyByte(stream)...), want)
		for cut := range stream {
			diff(t, c.String()+", split at "+strconv.Itoa(cut), feed(stream, &lim, cut), want)
			diff(t, c.String()+", truncated at "+strconv.Itoa(cut), feed(stream[:cut], &lim), model(stream[:cut], &lim))
		}
	}
}

// feedByteByByte feeds the stream one byte per call, from a buffer that never moves. After each byte, it calls observe
// with the number of unconsumed bytes.
func feedByteByByte(t *testing.T, p *Parser, stream []byte, lim *Limits, observe func(unconsumed int)) (o outcome) {
	t.Helper()
	from := 0
	for i := 1; i <= len(stream); i++ {
		n, err := feedBuffer(p, stream[from:i], lim, &o)
		from += n
		if err != "" {
			o.err = err
			return o
		}
		observe(i - from)
	}
	o.rest = len(stream) - from
	return o
}

// Parsing must take linear time. A parser that restarted a command or line on every call would need 10^11 steps here.
func TestLongCommandsByteByByte(t *testing.T) {
	many := make([]string, 40_000)
	for i := range many {
		many[i] = strconv.Itoa(i)
	}
	for name, stream := range map[string][]byte{
		"one big bulk string": encode("SET", "k", strings.Repeat("v", 1<<20)),
		"many arguments":      encode(many...),
		"long inline":         []byte(strings.Repeat("a ", MaxInlineSize/2) + "\r\n"),
		"empty lines":         bytes.Repeat([]byte("\r\n*0\r\n*-1\r\n"), 50_000),
	} {
		lim := DefaultLimits()
		var p Parser
		got := feedByteByByte(t, &p, bytes.Clone(stream), &lim, func(int) {})
		want := feed(stream, &lim)
		if got.String() != want.String() {
			t.Errorf("%s: the result differs when fed byte by byte", name)
		}
	}
}

// No byte is searched twice. The parser remembers having scanned all but the last byte of an incomplete line.
func TestUnfinishedLineIsSearchedOnce(t *testing.T) {
	lim := DefaultLimits()
	for _, line := range []string{"PING ", "*1", "*2\r\n$4\r\nPING\r\n$1"} {
		var p Parser
		stream := []byte(line + strings.Repeat("1", 1000))
		feedByteByByte(t, &p, stream, &lim, func(held int) {
			if !p.inBulk && p.pos+p.scanned < held-1 {
				t.Fatalf("%q: %d of %d bytes searched", line, p.pos+p.scanned, held)
			}
		})
	}
}

func TestQueryLimit(t *testing.T) {
	lim := DefaultLimits()
	lim.MaxQuery = 1000
	fits := encode("ECHO", strings.Repeat("x", 1000-len("*2\r\n$4\r\nECHO\r\n$974\r\n\r\n")))
	if len(fits) != 1000 {
		t.Fatalf("%d bytes", len(fits))
	}
	over := encode("ECHO", strings.Repeat("x", 1001-len("*2\r\n$4\r\nECHO\r\n$975\r\n\r\n")))
	many := encode(slices.Repeat([]string{"abc"}, 200)...)
	for name, stream := range map[string][]byte{"over": over, "many": many} {
		for _, cuts := range [][]int{nil, {500}, everyByte(stream)} {
			o := feed(stream, &lim, cuts...)
			if o.err != ErrQuerySize.Error() || len(o.commands) != 0 {
				t.Errorf("%s: %v", name, o)
			}
		}
		if o := feed(stream[:1000], &lim); o.err != "" || o.rest != 1000 {
			t.Errorf("%s, first 1000 bytes: %v", name, o)
		}
	}
	two := slices.Concat(fits, fits)
	for _, cuts := range [][]int{nil, {1500}, everyByte(two)} {
		if o := feed(two, &lim, cuts...); o.err != "" || len(o.commands) != 2 {
			t.Errorf("two commands that fit: %v", o)
		}
	}
}

// An announced length close to math.MaxInt64 does not bypass the limit by overflowing.
func TestQueryLimitDoesNotWrap(t *testing.T) {
	lim := Limits{MaxArgs: 10, MaxBulk: math.MaxInt64, MaxInline: 100, MaxQuery: 1000}
	for _, n := range []int64{math.MaxInt64, math.MaxInt64 - 20, math.MaxInt64 - 1000} {
		stream := append(encode("ECHO"), "*1\r\n$"+strconv.FormatInt(n, 10)+"\r\n"...)
		stream = append(stream, make([]byte, 1200)...)
		if o := feed(stream, &lim, 900); o.err != ErrQuerySize.Error() {
			t.Errorf("%d: %v", n, o)
		}
	}
}

// A bulk string over the limit is rejected even if it has arrived completely.
func TestCompleteBulkOverLimit(t *testing.T) {
	lim := DefaultLimits()
	lim.MaxBulk = 100
	for length, want := range map[int]string{100: "", 101: ErrBulkLength.Error()} {
		stream := encode("ECHO", strings.Repeat("x", length))
		for cut := range stream {
			if o := feed(stream, &lim, cut); o.err != want {
				t.Errorf("%d bytes, split at %d: %v", length, cut, o)
			}
		}
	}
}

func TestLimitsAreReadAtEachHeader(t *testing.T) {
	lim := DefaultLimits()
	lim.Unauthenticated = true
	var p Parser
	stream := slices.Concat(encode("AUTH", "pw"), encode(slices.Repeat([]string{"a"}, 11)...))
	args, n, err := p.Next(stream, &lim)
	if err != nil || len(args) != 2 {
		t.Fatal(args, err)
	}
	lim.Unauthenticated = false
	if args, _, err := p.Next(stream[n:], &lim); err != nil || len(args) != 11 {
		t.Fatal(args, err)
	}

	p.Reset()
	stream = encode("ECHO", strings.Repeat("x", 2000), strings.Repeat("x", 2000))
	if args, n, err := p.Next(stream[:1000], &lim); len(args) != 0 || n != 0 || err != nil {
		t.Fatal(args, n, err)
	}
	lim.MaxBulk = 1999
	if _, _, err := p.Next(stream, &lim); err != ErrBulkLength {
		t.Errorf("got %v for a bulk string announced after the limit was lowered", err)
	}
	if p.spans[1] != (span{len("*3\r\n$4\r\nECHO\r\n$2000\r\n"), 2000 + len("*3\r\n$4\r\nECHO\r\n$2000\r\n")}) {
		t.Errorf("the bulk string announced before the limit was lowered was not parsed: %v", p.spans)
	}
}

// Lowering the line limit below the length already scanned causes an error, not a panic.
func TestLoweringInlineLimit(t *testing.T) {
	lim := DefaultLimits()
	var p Parser
	line := []byte(strings.Repeat("a", 1000))
	if _, _, err := p.Next(line, &lim); err != nil {
		t.Fatal(err)
	}
	lim.MaxInline = 10
	if _, _, err := p.Next(append(line, "\r\n"...), &lim); err != ErrInlineSize {
		t.Error(err)
	}
}

func TestErrorIsFinal(t *testing.T) {
	lim := DefaultLimits()
	var p Parser
	if _, n, err := p.Next([]byte("\r\n*x\r\n"), &lim); err != ErrMultibulkLength || n != 2 {
		t.Fatal(n, err)
	}
	if args, n, err := p.Next([]byte(ping), &lim); err != ErrMultibulkLength || n != 0 || args != nil {
		t.Fatal(args, n, err)
	}
	p.Reset()
	if args, n, err := p.Next([]byte(ping), &lim); err != nil || n != len(ping) || len(args) != 1 {
		t.Fatal(args, n, err)
	}
}

func TestResetInTheMiddle(t *testing.T) {
	lim := DefaultLimits()
	complete := encode("ECHO", "abc")
	for cut := range complete {
		var p Parser
		if _, _, err := p.Next(complete[:cut], &lim); err != nil {
			t.Fatal(err)
		}
		p.Reset()
		if args, n, err := p.Next([]byte("PING\r\n"), &lim); err != nil || n != 6 || len(args) != 1 {
			t.Fatalf("split at %d: %q %d %v", cut, args, n, err)
		}
	}
}

func TestLostBytesPanic(t *testing.T) {
	lim := DefaultLimits()
	var p Parser
	if _, _, err := p.Next([]byte("*2\r\n$4\r\nECHO\r\n"), &lim); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if recover() == nil {
			t.Error("Next did not panic when the caller dropped bytes")
		}
	}()
	_, _, _ = p.Next([]byte("$3\r\n"), &lim)
}

func TestErrorReply(t *testing.T) {
	got := string(ErrBulkLength.AppendReply([]byte("+OK\r\n")))
	if got != "+OK\r\n-ERR Protocol error: invalid bulk length\r\n" || ErrBulkLength.Silent() {
		t.Errorf("ErrBulkLength.AppendReply = %q, want the error appended to +OK and Silent to be false", got)
	}
	if got := ErrQuerySize.AppendReply(nil); len(got) != 0 || !ErrQuerySize.Silent() {
		t.Errorf("ErrQuerySize.AppendReply = %q, want no reply and Silent to be true", got)
	}
}

func TestIsCrossProtocol(t *testing.T) {
	for name, want := range map[string]bool{
		"POST": true, "post": true, "Host:": true, "hOST:": true,
		"host": false, "posts": false, "": false, "ping": false, "hosts": false,
	} {
		if IsCrossProtocol([]byte(name)) != want {
			t.Errorf("%q: want %v", name, want)
		}
	}
}

func TestNumbers(t *testing.T) {
	for _, s := range []string{
		"", "0", "1", "9", "10", "99", "100", "123456789", "1234567890", "9223372036854775807",
		"9223372036854775808", "-9223372036854775808", "-9223372036854775809", "18446744073709551616",
		"99999999999999999999", "-99999999999999999999", "-", "-0", "-1", "+1", "01", "00", "1a", "a",
		" 1", "1 ", "1\n", "--1", "/", ":", "1/", "1:", "/1", ":1", "1/2", "1:2", strings.Repeat("9", 400),
	} {
		want, wantOK := modelNumber([]byte(s))
		if got, ok := parseInt([]byte(s)); ok != wantOK || ok && got != want {
			t.Errorf("parseInt(%q) = %d, %v", s, got, ok)
		}
		for _, after := range []string{"", "\r", "\r\n", "\r\nabcdef"} {
			v, next := shortLength([]byte("$"+s+after), 1)
			plain := wantOK && want >= 0 && len(s) <= maxShortDigits && len(after) >= 2
			if plain && (int64(v) != want || next != len(s)+3) || !plain && next != 0 {
				t.Errorf("shortLength(%q) = %d, %d", s+after, v, next)
			}
		}
	}
}

func TestDefaultLimits(t *testing.T) {
	want := Limits{MaxArgs: 2147483647, MaxBulk: 536870912, MaxInline: 65536, MaxQuery: 1073741824}
	if got := DefaultLimits(); got != want {
		t.Errorf("DefaultLimits() = %+v, want %+v", got, want)
	}
}

// Redis 8.8 waits indefinitely for the end of a bulk header, so there is no recorded case.
func TestEndlessBulkHeaderIsRejected(t *testing.T) {
	lim := DefaultLimits()
	if o := feed([]byte("*1\r\n$"+strings.Repeat("1", MaxInlineSize)), &lim); o.err != ErrBulkHeader.Error() {
		t.Errorf("got %v, want %v", o, ErrBulkHeader)
	}
}
