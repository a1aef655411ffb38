package config

import (
	"cmp"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
)

// Announced returns where clients are to be told that a node with these settings is.
func AnnouncedAddress(c session.Config) topology.Announced {
	port := func(name string) uint16 {
		n, _ := strconv.ParseUint(c.Value(name), 10, 16) // it was checked when it was set
		return uint16(n)
	}
	return topology.Announced{
		IP: cmp.Or(c.Value("cluster-announce-ip"), c.Value("replica-announce-ip")), Hostname: c.Value("cluster-announce-hostname"),
		ClientPort: port("replica-announce-port"), ClusterModePort: port("cluster-announce-port"),
		TLSPort: cmp.Or(port("cluster-announce-tls-port"), port("tls-port")),
	}
}
