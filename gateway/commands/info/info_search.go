package info

import (
	"fmt"

	"github.com/troupedb/troupe/gateway/node/stats"
)

// Indexes describes this node's part of each search index.
func (rp *Reporter) Indexes() (list []stats.Index) {
	for _, x := range rp.Server.Shards.Search.Indexes() {
		list = append(list, stats.Index{
			Name: stats.IndexName(x.Name), Documents: int64(x.Documents), Bytes: x.Bytes,
			Failures: int64(x.Failures.Count()), Progress: x.Progress(),
		})
	}
	return list
}

// writeIndexFields writes one field for each search index.
func writeIndexFields(w *infoReport) {
	for i, x := range w.node.Indexes() {
		w.field(fmt.Sprint("troupe_index", i),
			fmt.Sprintf("name=%s,documents=%d,bytes=%d,failures=%d,percent_indexed=%d",
				x.Name, x.Documents, x.Bytes, x.Failures, int(100*x.Progress)))
	}
}
