package server

import (
	"cmp"
	"log/slog"
	"net"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/redisync/downstream"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
)

// redisSync holds the node's replication with downstream and upstream Redis servers.
type redisSync struct {
	downstream *downstream.Exporter
	upstream   *upstream.Importer
}

// newRedisSync creates the node's redisSync. It must be called before peer connections are opened.
func (g *Gateway) newRedisSync() redisSync {
	log := cmp.Or(g.log, slog.Default())
	return redisSync{downstream.New(g.Server, log, g.snapshots), upstream.New(upstream.Node{
		Server: g.Server, Snapshots: g.snapshots, Log: log,
		Connect: func(open eventloop.Opener) (net.Conn, error) { return eventloop.Connect(g.driver, open) },
	})}
}

func (l redisSync) stop() {
	if l.downstream != nil {
		l.upstream.Stop()
		l.downstream.Stop()
	}
}
