package tracking

import (
	"bytes"
	"cmp"
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

func TestTrackingOptions(t *testing.T) {
	for _, tc := range []struct {
		current, options string // current is empty if tracking is off
		want             reply.Error
	}{
		{"", "redirect 5 noloop optin", ""},
		{"", "BCAST PREFIX a PREFIX b", ""},
		{"BCAST PREFIX a", "BCAST PREFIX b", ""},
		{"", "REDIRECT", reply.ErrSyntax},
		{"", "BCAST PREFIX", reply.ErrSyntax},
		{"", "REDIRECT x", reply.ErrNotInteger},
		{"", "REDIRECT -1", errNoClient},
		{"", "REDIRECT 1 REDIRECT 2", errMultipleRedirects},
		{"", "PREFIX a", errPrefixNeedsBcast},
		{"", "BCAST OPTIN", errBcastOpt},
		{"", "OPTIN OPTOUT", errOptInAndOptOut},
		{"", "BCAST" + strings.Repeat(" PREFIX a", maxPrefixes+1), errTooManyPrefixes},
		{"", "BCAST PREFIX ab PREFIX a", errPrefixOverlap("ab", "another provided", "a")},
		{"BCAST PREFIX a", "BCAST PREFIX ab", errPrefixOverlap("ab", "an existing", "a")},
		{"BCAST", "NOLOOP", errSwitchBcast},
		{"OPTIN", "OPTOUT", errSwitchOpt},
	} {
		var current *session.Tracking
		if tc.current != "" {
			current = &session.Tracking{}
			parseOptions(bytes.Fields([]byte(tc.current)), current)
		}
		mode := &session.Tracking{}
		got := cmp.Or(parseOptions(bytes.Fields([]byte(tc.options)), mode), validateMode(current, mode))
		if got != tc.want {
			t.Errorf("%.40q after %q: got %q, want %q", tc.options, tc.current, got, tc.want)
		}
	}
}
