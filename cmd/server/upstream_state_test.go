package server_test

import (
	"bytes"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
	"github.com/troupedb/troupe/gateway/peer"
)

// TestUpstreamStateReachesAllNodes checks both invariants of package upstreamstate, with nodes that lag.
func TestUpstreamStateReachesAllNodes(t *testing.T) {
	nodes, clients := startStaticCluster(t, 3, 3, false)
	servertest.CatalogOf(nodes[0]).SetLag(20 * time.Millisecond)
	want := admission.Upstream{
		ID: "id", URL: "redis://:secret@source:6379", Host: "source", Port: 6379, RequestedBy: "alice",
		MayScan: true, Synced: true, State: admission.UpstreamLoading,
		Node: 4, // No node runs this import.
	}
	outdated := nodes[0].UpstreamState.Load()
	if _, err := nodes[0].UpstreamState.Swap(t.Context(), outdated.With(&want)); err != nil {
		t.Fatal(err)
	}
	for i, node := range nodes {
		if got := node.UpstreamState.Load().Upstream; got == nil || *got != want {
			t.Errorf("node %d has %+v, want %+v", i, got, want)
		}
		if err := clients[i].Get(t.Context(), "k").Err(); err == nil || !strings.HasPrefix(err.Error(), "LOADING") {
			t.Errorf("GET on node %d: got %v, want LOADING", i, err)
		}
	}
	if _, err := nodes[1].UpstreamState.Swap(t.Context(), outdated); !errors.Is(err, upstreamstate.ErrConflict) {
		t.Errorf("a change of an outdated record: got %v, want a conflict", err)
	}
	err := clients[0].Do(t.Context(), "REPLICAOF", strings.Repeat("x", catalog.MaxUpstreamText), 1).Err()
	if err == nil || !strings.Contains(err.Error(), "exceed the limit") || !nodes[0].UpstreamState.Load().Has("id") {
		t.Errorf("REPLICAOF with a host that is too long: got %v", err)
	}
	status, err := clients[2].Do(t.Context(), "TROUPE", "IMPORT", "STOP").Text()
	if r := nodes[1].UpstreamState.Load(); r.AbandonedID != "id" || !strings.Contains(status, "not finished loading") {
		t.Errorf("a stop while loading returns %q, %v and leaves %+v", status, err, r)
	}
}

// panickingLog panics when it first receives a message, and closes repeated when it receives it again.
type panickingLog struct {
	message  string
	count    atomic.Int32
	repeated chan struct{}
}

func (l *panickingLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(l.message)) {
		switch l.count.Add(1) {
		case 1:
			panic("injected panic")
		case 2:
			close(l.repeated)
		}
	}
	return len(line), nil
}

func TestImporterSurvivesPanic(t *testing.T) {
	log := &panickingLog{message: "import interrupted", repeated: make(chan struct{})} // The actor logs this.
	_, clients := startStaticCluster(t, 1, 1, false, func(cfg *server.Config) {
		cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	})
	do := func(args ...any) {
		t.Helper()
		if err := clients[0].Do(t.Context(), args...).Err(); err != nil {
			t.Fatalf("%v: %v", args, err)
		}
	}
	do("REPLICAOF", "127.0.0.1", 0)
	select {
	case <-log.repeated:
	case <-time.After(clusterTimeout):
		t.Fatal("the import has not continued after the panic")
	}
	do("REPLICAOF", "NO", "ONE")
	do("SET", "k", "v")
}

// A node that stops an import first stops the job, and can fail before it has changed the catalog.
func TestHalfStoppedImportReportsItsLinkAsDown(t *testing.T) {
	slowtest.BeforeMerge(t)
	host, port, _ := net.SplitHostPort(target.StartRedis8(t, "--repl-diskless-sync-delay", "0").Addr)
	nodes, clients := startStaticCluster(t, 2, 2, false)
	awaitLink := func(state string) {
		eventually(t, "the link to be "+state, func() bool {
			return strings.Contains(clients[1].Info(t.Context(), "replication").Val(), "master_link_status:"+state)
		})
	}
	expect(t, clients[0], "OK", "REPLICAOF", host, port)
	awaitLink("up")
	const importTopic = 'Y'
	if _, err := peer.QueryAndWait(t.Context(), nodes[1].Server.PeerNet, 1, importTopic, []byte("stop")); err != nil {
		t.Fatal(err)
	}
	awaitLink("down")
	expect(t, clients[1], "OK", "REPLICAOF", "NO", "ONE")
	expect(t, clients[1], "OK", "SET", "a", "1")
}
