package highlight_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/call/calltest"
	"github.com/troupedb/troupe/shard/search/highlight"
	"github.com/troupedb/troupe/shard/search/text"
	"github.com/troupedb/troupe/shard/search/work"
)

// newIndex returns an index with one document, whose field t follows other words.
func newIndex(t *testing.T, value string) *calltest.Harness {
	h := calltest.New(t, 2, "i SCHEMA first TEXT t AS body TEXT NOSTEM")
	h.AddHash("k", "first", "one two", "t", value)
	return h
}

// The recorded cases cover what Troupe and Redis have in common.
func TestDifferencesFromRedis(t *testing.T) {
	many := strings.Repeat("fox ", 20_000)
	for _, c := range []struct{ value, args, want string }{
		{"fox fog", "fo* HIGHLIGHT", "<b>fox</b> <b>fog</b>"},
		{`a\-b c`, `'a\-b' HIGHLIGHT FIELDS 1 body`, `<b>a\-b</b> c`},
		{"x. \nİx\r\n y", "ix HIGHLIGHT", "x. \n<b>İx</b>\r\n y"},
		{"fox", "fox RETURN 3 body AS first HIGHLIGHT", "[first <b>fox</b>]"},
		{"1.50", "one SUMMARIZE", "t 1.50]"},
		{"x日本語", "one SUMMARIZE LEN 0", "t x日]"},
		{"red fox", "one SUMMARIZE LEN 4294967295 FRAGS 4294967295", "t red fox]"},
		{"fox", "fox HIGHLIGHT TAGS a " + strings.Repeat("b", 1025), "limited to 1024 bytes"},
		{many, "fox HIGHLIGHT TAGS a " + strings.Repeat("b", 1024), string(highlight.ErrTooLarge)},
		{"fox", "'" + many + "' WITHSCORES EXPLAINSCORE", "would exceed 1 MiB"},
	} {
		if got := newIndex(t, c.value).Do(call.ParseSearch, "FT.SEARCH i "+c.args); !strings.Contains(got, c.want) {
			t.Errorf("%.60s: got %.200q, want %q", c.args, got, c.want)
		}
	}
}

// pauseLimit fails once it has been used up.
type pauseLimit int

var errInterrupted = errors.New("interrupted")

func (*pauseLimit) Reserve(int) error { return nil }

func (p *pauseLimit) Pause() error {
	*p--
	if *p < 0 {
		return errInterrupted
	}
	return nil
}

func TestEachPauseCanEndASummary(t *testing.T) {
	h := newIndex(t, strings.Repeat("fox 1 2 3 4 5 6 7 8 fox dog 1 2 3 4 5 6 7 8 ", 2000))
	args := calltest.Split(t, "FT.SEARCH i fox|dog HIGHLIGHT SUMMARIZE FRAGS 3000 LEN 99999")
	for pauses := pauseLimit(0); ; pauses++ {
		left := pauses
		h.Budget = &work.Budget{Supervisor: &left}
		_, err := h.Run(call.ParseSearch, args)
		if err == nil && left == 0 && pauses > 20 {
			return
		}
		if err != errInterrupted || left != -1 {
			t.Fatalf("after %d pauses: %v, with %d left", pauses, err, left)
		}
	}
}

func FuzzTagsEncloseExactlyTheMatches(f *testing.F) {
	f.Add("the X, y\\\n x\n \\ x \\\\ x\\", uint8(3))
	f.Fuzz(func(t *testing.T, value string, length uint8) {
		value = strings.ReplaceAll(value, "#", "")
		h := newIndex(t, value)
		h.Do(call.ParseSearch, fmt.Sprint("FT.SEARCH i x|one HIGHLIGHT SUMMARIZE LEN ", length))
		got := h.Do(call.ParseSearch, "FT.SEARCH i x|one RETURN 1 body HIGHLIGHT TAGS # #")
		pieces := strings.Split(got[len("[1 k [body "):len(got)-len("]]")], "#")
		if strings.Join(pieces, "") != value {
			t.Fatalf("got %q", got)
		}
		for i, piece := range pieces {
			for word, rest := []byte(nil), []byte(piece); len(rest) > 0; {
				word, rest = text.AppendWord(word[:0], rest)
				if (string(word) == "x") != (i%2 == 1) {
					t.Fatalf("got %q", got)
				}
			}
		}
	})
}
