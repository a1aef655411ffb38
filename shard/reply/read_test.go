package reply

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"testing"
)

func TestReadIsBounded(t *testing.T) {
	const limit = 100
	long := strings.Repeat("a", limit)
	for input, want := range map[string]error{
		"+" + long[3:] + "\r\n":    nil,
		"+" + long + "\r\n":        ErrProtocol,
		"+" + long + long:          ErrProtocol,
		"$100\r\n" + long + "\r\n": nil,
		"$101\r\n":                 ErrProtocol,
		"$1\r\nabc":                ErrProtocol,
		"$5\r\nab":                 io.ErrUnexpectedEOF,
		"":                         io.EOF,
	} {
		// The buffer is smaller than the limit, so that lines span several reads.
		v, err := Read(bufio.NewReaderSize(strings.NewReader(input), 16), limit)
		if !errors.Is(err, want) || err == nil && !strings.HasPrefix(string(v.Bulk), long[3:]) {
			t.Errorf("%.20q: got %q and %v, want error %v", input, v.Bulk, err, want)
		}
	}
}

func TestSkipAndCounterAgree(t *testing.T) {
	input := allReplyKinds + "%1\r\n+k\r\n_\r\n|1\r\n+ttl\r\n:1\r\n~1\r\n=6\r\ntxt:hi\r\n"
	var c Counter
	if n, err := c.Feed([]byte(input)); n != wantReplies+2 || err != nil {
		t.Fatalf("counted %d replies, %v", n, err)
	}
	in := bufio.NewReader(strings.NewReader(input))
	var failures []string
	for range c.Replies {
		if err := Skip(in); err != nil {
			failures = append(failures, err.Error())
		}
	}
	if got := strings.Join(failures, ", "); got != "ERR wrong, WRONGTYPE no" {
		t.Errorf("got errors %q", got)
	}
	if err := Skip(in); !errors.Is(err, io.EOF) {
		t.Errorf("got %v after the last reply, want EOF", err)
	}
}
