package main

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/troupe/internal/clustercmd/statustest"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/node/control"
)

// splittingCluster ends every split at once with the given outcome.
type splittingCluster struct {
	fakeCluster
	outcome control.SplitStatus
}

func (c *splittingCluster) Split(context.Context, int, topology.MemberNumber) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.st.Splits = append(c.st.Splits, c.outcome)
	return c.err
}

func (*splittingCluster) LastAbort() (uint64, string) { return 7, "the cutover timed out" }

func TestSplitReportsOutcome(t *testing.T) {
	for want, c := range map[string]*splittingCluster{
		"The new shard 4 on node-2 has slots 2048-4095.": {
			outcome: control.SplitStatus{ID: 7, NewShard: 4, FirstSlot: 2048, LastSlot: 4095, ToName: "node-2"},
		},
		"keeps all of its slots: the cutover timed out": {outcome: control.SplitStatus{ID: 7, Aborted: true}},
		"another shard is being split":                  {fakeCluster: fakeCluster{err: catalog.Splitting}},
	} {
		c.st = statustest.ThreeNodeStatus()
		c.st.Splits = []control.SplitStatus{{ID: 3, Aborted: true}} // An earlier split must not be taken for this one.
		out, err := runCommand(t.Context(), "cluster", "split", "0", "node-2", "--port", startTestNode(t, c))
		if !strings.Contains(fmt.Sprint(out, err), want) || (err == nil) != (c.outcome.NewShard != 0) {
			t.Errorf("got %q, %v; want %q", out, err, want)
		}
	}
}
