package config

import (
	"cmp"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
)

// AnnouncedAddress returns the address that a node with these settings advertises to clients.
func AnnouncedAddress(store *Store) topology.Announced {
	port := func(name string) uint16 {
		n, _ := strconv.ParseUint(store.Value(name), 10, 16) // validated when it was set
		return uint16(n)
	}
	return topology.Announced{
		IP:         cmp.Or(store.Value("cluster-announce-ip"), store.Value("replica-announce-ip")),
		Hostname:   store.Value("cluster-announce-hostname"),
		ClientPort: port("replica-announce-port"), ClusterModePort: port("cluster-announce-port"),
		TLSPort: cmp.Or(port("cluster-announce-tls-port"), port("tls-port")),
	}
}
