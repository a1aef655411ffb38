package upstream

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/resp/client"
)

func TestWarningsAboutSearchSettings(t *testing.T) {
	local, err := config.New(map[string]string{"search-default-dialect": "2"}, func(n int64) int64 { return n })
	if err != nil {
		t.Fatal(err)
	}
	for want, source := range map[string]map[string]string{
		`search-min-prefix is "1", but the cluster's is "2"`: {"search-default-dialect": "2", "search-min-prefix": "1"},

		"does not support": {"DEFAULT_DIALECT": "2", "MAXAGGREGATERESULTS": "unlimited", "MINSTEMLEN": "3"},
		"does not report":  {},
	} {
		var s searchSettings
		err := s.addMaster(func(requests ...request) ([]client.Value, error) {
			replies := make([]client.Value, len(requests))
			for i, r := range requests {
				value, ok := source[r[2]]
				if ok {
					replies[i].Elems = []client.Value{{}, {Text: []byte(value)}}
				}
				if ok && r[0] == "FT.CONFIG" {
					replies[i].Elems = []client.Value{replies[i]}
				}
			}
			return replies, nil
		})
		if got := s.warnings(local); err != nil || len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got %q, %v; want %s", got, err, want)
		}
	}
}
