package datacmd

import (
	"fmt"
	"strconv"
)

// recordEvent tells the cluster about a merge that has written keys, even an incomplete one. The cluster sees only
// RESTORE commands, so it could not list the merge among its events otherwise.
func (m *mergeRun) recordEvent() {
	if m.written == 0 {
		return
	}
	if _, err := m.node.Call("TROUPE", "IMPORT", "MERGED", strconv.FormatInt(m.written, 10)); err != nil {
		fmt.Fprintf(m.out, "The merge is missing from the cluster's events and audit log: %v\n", err)
	}
}
