package gateway

import (
	"cmp"
	"log/slog"
	"net"

	"github.com/troupedb/troupe/gateway/export"
	"github.com/troupedb/troupe/gateway/importer"
	"github.com/troupedb/troupe/gateway/netloop"
)

// links are a node's part in replication with Redis servers.
type redisSync struct {
	downstream *export.Exporter
	upstream   *importer.Importer
}

// openLinks makes them, before the streams to other nodes open.
func (g *Gateway) newRedisSync() redisSync {
	log := cmp.Or(g.log, slog.Default())
	return redisSync{export.New(g.Server, log, g.snapshots), importer.New(importer.Node{
		Server: g.Server, Snapshots: g.snapshots, Log: log,
		Connect: func(open netloop.Opener) (net.Conn, error) { return netloop.Connect(g.driver, open) },
	})}
}

func (l redisSync) stop() {
	if l.downstream != nil {
		l.upstream.Stop()
		l.downstream.Stop()
	}
}
