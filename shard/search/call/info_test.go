package call_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/call/calltest"
	"github.com/troupedb/troupe/shard/search/document"
)

func TestInfoSumsParts(t *testing.T) {
	parts := []call.Info{{Documents: 2, Backfills: 1, Scanned: 1, ToScan: 4}, {Documents: 3}}
	parts[0].Failures.Record("late", errors.New("two\r\nlines"), 2)
	parts[1].Failures.Record("early", &document.FieldError{Field: 1, Reason: errors.New("bad")}, 1)
	var sum call.Info
	for _, part := range parts {
		encoded := part.Append(nil)
		if _, err := call.DecodeInfo(encoded[:len(encoded)-1]); err == nil {
			t.Error("a truncated message was accepted")
		}
		decoded, err := call.DecodeInfo(encoded)
		if err != nil {
			t.Fatal(err)
		}
		sum.Add(decoded)
	}
	var out reply.Writer
	sum.Write(&out, calltest.New(t, 1, "i SCHEMA t TEXT n NUMERIC").Def, &call.DefaultSettings)
	for _, want := range []string{
		"num_docs 5 ", "indexing 1 percent_indexed 0.25 ",
		"[indexing failures 2 last indexing error two\r\nlines last indexing error key late ",
		"attribute n Index Errors [indexing failures 1 last indexing error bad last indexing error key early]",
	} {
		if got := calltest.Format(out.Buf); !strings.Contains(got, want) {
			t.Errorf("%q is missing from %q", want, got)
		}
	}
}
