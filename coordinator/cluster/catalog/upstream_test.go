package catalog

import (
	"strings"
	"testing"

	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

func TestUpstreamVersions(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a")
	standby := func(version uint64, url string) *Upstream {
		source := &troupev1.CatalogUpstream_Standby{Standby: &troupev1.CatalogStandby{ArchiveUrl: []byte(url)}}
		return &Upstream{Version: version, Id: []byte("id"), Source: source}
	}
	longest := strings.Repeat("x", MaxUpstreamText)
	for _, tc := range []struct {
		name string
		next *Upstream
		want Refusal
	}{
		{"begins", standby(1, "first"), Accepted},
		{"ends", &Upstream{Version: 2}, Accepted},
		{"delayed", standby(2, "first"), StaleEpoch},
		{"skips a version", standby(4, "second"), StaleEpoch},
		{"no archive", standby(3, ""), Malformed},
		{"ID without a source", &Upstream{Version: 3, Id: []byte("id")}, Malformed},
		{"unknown state", &Upstream{Version: 3, State: 3}, Malformed},
		{"too long", standby(3, longest+longest), TooLarge},
		{"longest", standby(3, longest), Accepted},
	} {
		if got := apply(NewUpstream(tc.next)).Refused; got != tc.want {
			t.Errorf("%s: got %v, want %v", tc.name, got, tc.want)
		}
	}
	restored := New()
	if err := restored.Restore(s.Snapshot()); err != nil {
		t.Fatal(err)
	}
	if u := restored.Upstream(); u.GetVersion() != 3 || string(u.GetStandby().GetArchiveUrl()) != longest {
		t.Errorf("the snapshot has version %d and %d bytes", u.GetVersion(), u.Size())
	}
}
