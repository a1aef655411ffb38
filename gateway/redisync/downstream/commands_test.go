package downstream

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

func TestReplconfOptions(t *testing.T) {
	var link session.Link
	for option, value := range map[string]string{
		"capa": "anything", "IP-Address": "replica.test", "listening-port": "6380", "rdb-only": "1",
		"rdb-filter-only": "functions", "version": "9.0.3",
	} {
		if err := applyReplconfOption(&link, []byte(option), []byte(value)); err != "" {
			t.Errorf("%s: %s", option, err)
		}
	}
	if link.Host != "replica.test" || link.Port != 6380 || !link.RDBOnly || !link.NoKeys ||
		link.Target != codec.Valkey90 || link.IsTroupe {
		t.Errorf("got %+v", link)
	}
	for _, tc := range []struct{ option, value, want string }{
		{"ip-address", strings.Repeat("a", maxHostLen+1), "too long: 256 bytes"},
		{"listening-port", "x", "not an integer"},
		{"rdb-only", "2", "out of range"},
		{"rdb-filter-only", "functions keys", "Unsupported rdb-filter-only option: keys"},
		{"version", "9", "Unrecognized version format: 9"},
		{"colour", "red", "Unrecognized REPLCONF option: colour"},
	} {
		if err := applyReplconfOption(&link, []byte(tc.option), []byte(tc.value)); !strings.Contains(string(err),
			tc.want) {
			t.Errorf("%s: got %q, want %q", tc.option, err, tc.want)
		}
	}
}

func TestFullOrPartialSync(t *testing.T) {
	x := New(newTestServer(), nil, nil, nil)
	defer x.Stop()
	first, resumes := x.register(&session.Session{ID: 1}, true, noReplicationID, -2)
	if resumes || len(first.stream.id) != 40 {
		t.Fatalf("a new follower got stream %q, resumes = %v", first.stream.id, resumes)
	}
	s := first.stream
	x.streams[s.id] = s
	mustAdd(t, s, "abcd", 1)
	x.acknowledge(first.session, []byte("2"))
	for _, tc := range []struct {
		name, id         string
		offset           int64
		rdbOnly, resumes bool
	}{
		{"within the backlog", s.id, 3, false, true},
		{"before the backlog", s.id, 1, false, false},
		{"beyond the backlog", s.id, 5, false, false},
		{"unknown ID", strings.Repeat("f", 40), 3, false, false},
		{"snapshot only", s.id, 3, true, false},
	} {
		client := &session.Session{ID: 2}
		client.Link = &session.Link{RDBOnly: tc.rdbOnly}
		f, resumes := x.register(client, true, tc.id, tc.offset)
		if resumes != tc.resumes || (f.stream == s) != tc.resumes || (f.stream == nil) != tc.rdbOnly {
			t.Errorf("%s: resumes = %v with stream %p; the existing one is %p", tc.name, resumes, f.stream, s)
		}
	}
}

func newTestServer() *session.Server {
	return &session.Server{Topology: topology.NewStore(topology.SingleNode(topology.EvenSlots(1)))}
}
