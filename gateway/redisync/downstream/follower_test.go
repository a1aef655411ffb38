package downstream

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/session"
)

func TestFailureNamesKindOfFollower(t *testing.T) {
	for rdbOnly, want := range map[bool]string{true: "backup failed", false: "the server will resync"} {
		var out strings.Builder
		x := New(newTestServer(), nil, slog.New(slog.NewTextHandler(&out, nil)), nil)
		client := &session.Session{ID: 1}
		client.Conn, client.Link = &eventloop.Conn{}, &session.Link{RDBOnly: rdbOnly}
		f, _ := x.register(client, false, noReplicationID, -1)
		f.logFailure(errors.New("disk full"))
		x.Stop()
		if !strings.Contains(out.String(), want) {
			t.Errorf("rdb-only = %v: got %q, want %q", rdbOnly, out.String(), want)
		}
	}
}
