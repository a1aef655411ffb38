package index

import (
	"bytes"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/schema"
)

func TestWorkOfFilterIsLimitedAndReported(t *testing.T) {
	def, err := schema.Parse(bytes.Fields([]byte("i FILTER 1" + strings.Repeat("&&upper(@x)", 1000) + " SCHEMA t TAG")))
	if err != nil {
		t.Fatal(err)
	}
	for size, fits := range map[int]bool{100: true, 100 << 10: false, 5 << 20: false} {
		doc := document.NewHash("x", strings.Repeat("x", size))
		doc.Work = new(int)
		record, err := Analyze(def, "k", doc)
		if (record != nil) != fits || (err == nil) != fits || *doc.Work < 1000 || *doc.Work > 1<<19 {
			t.Errorf("%d bytes: got %v after %d units of work", size, err, *doc.Work)
		}
	}
}
