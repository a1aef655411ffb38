package call_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/call/calltest"
)

func TestTagValuesSpanPagesAndParts(t *testing.T) {
	const tags = 12
	h, padding := calltest.New(t, 2, "i SCHEMA g TAG"), strings.Repeat("x", call.PageBytes/4)
	for i := range 2 * tags {
		h.AddHash(fmt.Sprint(i), "g", string(rune('a'+i%tags))+padding)
	}
	got := strings.ReplaceAll(h.Do(call.ParseTagValues, "FT.TAGVALS i g"), padding, "")
	if strings.Trim(got, "~[]") != "a b c d e f g h i j k l" {
		t.Errorf("got %.100s", got)
	}
}
