package membership

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/serf/serf"
)

// Status is a member's state according to gossip. It is advisory; the catalog's state is authoritative.
type Status uint8

// Member statuses.
const (
	Alive Status = iota
	// Failed means that the member has not responded for about a second.
	Failed
	// Left means that the member announced its departure.
	Left
)

var statusNames = [...]string{"alive", "failed", "left"}

func (s Status) String() string { return statusNames[s] }

// Member describes a node as it advertises itself through gossip.
type Member struct {
	Name, ID string
	// Addr is an IP address.
	Addr                                        string
	GossipPort, ActorPort, PeerPort, ClientPort int
	// DiscoveryPort is an additional port on which other nodes on the same machine find the node, or 0 if it has none.
	DiscoveryPort      int
	Zone               string
	Cluster, ClusterID string
	Recovery           Recovery
	Incarnation        uint64
	// Witness means that the node stores no data, and therefore never bootstraps a cluster.
	Witness bool
	Status  Status
}

// Recovery identifies the new cluster that the surviving nodes formed after a permanent loss of quorum. Nodes of the
// old and the new cluster keep gossiping, so that returning nodes learn of the recovery. The zero value means that
// there has been no recovery.
type Recovery struct {
	Count int
	ID    string
}

// CurrentClusterID returns the member's cluster ID after any recoveries, or "" if it has none.
func (m *Member) CurrentClusterID() string { return cmp.Or(m.Recovery.ID, m.ClusterID) }

// GossipAddr returns the host:port at which the member can be joined.
func (m *Member) GossipAddr() string { return net.JoinHostPort(m.Addr, strconv.Itoa(m.GossipPort)) }

// localPort returns the port that nodes on the same machine use to find the member. The member with the lowest such
// port bootstraps the cluster.
func (m *Member) localPort() int { return cmp.Or(m.DiscoveryPort, m.GossipPort) }

// wireVersion is the version of the gossip tags and of the basic meaning of catalog entries. Nodes with different
// values refuse each other, so raising it rules out a rolling upgrade. Raise it only if old and new nodes cannot share
// a cluster at all. For an addition that can wait until all nodes are upgraded, raise clusterversion.Current instead.
const wireVersion = "2"

// Tag names. They are short because all tags share a 512-byte limit.
const (
	tagVersion, tagCluster, tagClusterID = "v", "c", "i"
	tagID, tagIncarnation, tagPorts      = "n", "k", "p"
	tagZone, tagRecovery                 = "z", "r"
	tagWitness, tagDiscoveryPort         = "w", "d"
)

func (c *Config) tags(clusterID string, r Recovery) map[string]string {
	tags := map[string]string{
		tagVersion: wireVersion, tagCluster: c.Cluster, tagClusterID: clusterID, tagID: c.ID,
		tagIncarnation: strconv.FormatUint(c.Incarnation, 36),
		tagPorts:       fmt.Sprintf("%d,%d,%d", c.ClientPort, c.ActorPort, c.PeerPort),
		tagZone:        c.Zone,
	}
	if c.Witness {
		tags[tagWitness] = "1"
	}
	if c.discoveryPort != 0 {
		tags[tagDiscoveryPort] = strconv.Itoa(c.discoveryPort)
	}
	if r.Count > 0 {
		tags[tagRecovery] = fmt.Sprintf("%d,%s", r.Count, r.ID)
	}
	return tags
}

// parseMember decodes and validates the tags that a node advertises.
func parseMember(s *serf.Member) (Member, error) {
	t := s.Tags
	m := Member{Name: s.Name, Addr: s.Addr.String(), GossipPort: int(s.Port), ID: t[tagID], Zone: t[tagZone],
		Cluster: t[tagCluster], ClusterID: t[tagClusterID], Witness: t[tagWitness] != ""}
	bad := func(reason string) (Member, error) {
		return Member{}, fmt.Errorf("node %.*q at %s is not a compatible Troupe node: %s",
			maxNameLength, m.Name, m.GossipAddr(), reason)
	}
	switch {
	case t[tagVersion] != wireVersion:
		return bad("unsupported version")
	case !IsValidName(m.Name) || !IsValidName(m.Cluster) || m.Zone != "" && !IsValidName(m.Zone):
		return bad("invalid node, cluster or zone name")
	case !isHexID(m.ID) || m.ClusterID != "" && !isHexID(m.ClusterID):
		return bad("invalid node or cluster ID")
	}
	var err error
	if m.Incarnation, err = strconv.ParseUint(t[tagIncarnation], 36, 64); err != nil {
		return bad("invalid incarnation")
	}
	if r := t[tagRecovery]; r != "" {
		count, id, _ := strings.Cut(r, ",")
		n, err := strconv.ParseUint(count, 10, 31)
		if err != nil || n == 0 || !isHexID(id) || m.ClusterID == "" {
			return bad("invalid recovery tag")
		}
		m.Recovery = Recovery{int(n), id}
	}
	ports := strings.Split(t[tagPorts], ",")
	if len(ports) != 3 {
		return bad("invalid ports")
	}
	for i, dst := range []*int{&m.ClientPort, &m.ActorPort, &m.PeerPort} {
		port, err := strconv.ParseUint(ports[i], 10, 16)
		if err != nil {
			return bad("invalid ports")
		}
		*dst = int(port)
	}
	discoveryPort, err := strconv.ParseUint(cmp.Or(t[tagDiscoveryPort], "0"), 10, 16)
	if err != nil {
		return bad("invalid discovery port")
	}
	m.DiscoveryPort = int(discoveryPort)
	switch s.Status {
	case serf.StatusFailed:
		m.Status = Failed
	case serf.StatusLeft:
		m.Status = Left
	default: // A member that is in the process of leaving still responds.
		m.Status = Alive
	}
	return m, nil
}

// parseMembers returns the valid members, sorted by name.
func parseMembers(members []serf.Member) []Member {
	list := make([]Member, 0, len(members))
	for i := range members {
		if m, err := parseMember(&members[i]); err == nil {
			list = append(list, m)
		}
	}
	slices.SortFunc(list, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	return list
}
