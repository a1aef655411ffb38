package catalog

import (
	"math"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// encodeAnnounced converts a to its protobuf form. It returns nil if no address or port is announced.
func encodeAnnounced(a topology.Announced) *troupev1.CatalogAnnounced {
	if a == (topology.Announced{}) {
		return nil
	}
	return &troupev1.CatalogAnnounced{
		Ip: []byte(a.IP), Hostname: []byte(a.Hostname),
		ClientPort: uint32(a.ClientPort), ClusterModePort: uint32(a.ClusterModePort), TlsPort: uint32(a.TLSPort),
	}
}

func decodeAnnounced(e *troupev1.CatalogAnnounced) (a topology.Announced, ok bool) {
	a = topology.Announced{
		IP: string(e.GetIp()), Hostname: string(e.GetHostname()),
		ClientPort: uint16(e.GetClientPort()), ClusterModePort: uint16(e.GetClusterModePort()),
		TLSPort: uint16(e.GetTlsPort()),
	}
	return a, len(a.IP) <= MaxText && len(a.Hostname) <= MaxHost &&
		max(e.GetClientPort(), e.GetClusterModePort(), e.GetTlsPort()) <= math.MaxUint16
}
