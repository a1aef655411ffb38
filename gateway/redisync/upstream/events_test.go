package upstream

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
)

func TestAnnouncements(t *testing.T) {
	const (
		started    = "An import from source:6379 started, requested by alice"
		replacing  = "All data is being replaced with data from source:6379"
		ended      = "The import from source:6379 ended"
		incomplete = ended + " while loading, so the data is incomplete"
	)
	importing := func(state admission.UpstreamState) *admission.Upstream {
		return &admission.Upstream{
			ID: "a", URL: "redis://source", Host: "source", Port: 6379, RequestedBy: "alice", State: state,
		}
	}
	type history []upstreamstate.Record
	var (
		loading   = upstreamstate.Record{Upstream: importing(admission.UpstreamLoading)}
		following = upstreamstate.Record{Upstream: importing(admission.UpstreamUp)}
		finished  = upstreamstate.Record{}
		abandoned = upstreamstate.Record{AbandonedID: "a"}
	)
	for _, tc := range []struct {
		name              string
		starting, serving history // the records that the node applies before and after it starts to serve
		want              []string
	}{
		{"complete import", nil, history{loading, following, finished}, []string{started, replacing, ended}},
		{"abandoned while loading", nil, history{loading, abandoned}, []string{started, replacing, incomplete}},
		{"node misses the end of loading", nil, history{loading, finished}, []string{started, replacing, ended}},
		{"node misses the start of loading", nil, history{following, abandoned}, []string{started, incomplete}},
		{"restart after the import", history{loading, finished}, nil, nil},
		{"restart during the import", history{loading, following}, history{finished}, []string{started, ended}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			a := announcer{log: slog.New(slog.DiscardHandler)}
			for i := range tc.starting {
				a.observe(tc.starting[i])
			}
			a.start()
			for i := range tc.serving {
				a.observe(tc.serving[i])
			}
			if got := a.takeEvents(); !slices.Equal(got, tc.want) {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}
