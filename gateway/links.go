package gateway

import (
	"cmp"
	"log/slog"
	"net"

	"github.com/troupedb/troupe/gateway/conn"
	"github.com/troupedb/troupe/gateway/export"
	"github.com/troupedb/troupe/gateway/importer"
	"github.com/troupedb/troupe/gateway/netloop"
)

// links are a node's part in replication with Redis servers.
type links struct {
	out *export.Exporter
	in  *importer.Importer
}

// openLinks makes them, before the streams to other nodes open.
func openLinks(g *Gateway) links {
	log := cmp.Or(g.log, slog.Default())
	out := export.New(g.Server, log, conn.RedisVersion)
	return links{out, importer.New(importer.Node{
		Server: g.Server, Exporter: out, Log: log,
		Connect: func(open netloop.Opener) (net.Conn, error) { return netloop.Connect(g.driver, open) },
	})}
}

func (l links) stop() {
	if l.out != nil {
		l.in.Stop()
		l.out.Stop()
	}
}
