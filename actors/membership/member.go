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

// Status is a member's state as gossip has it. Only the catalog decides.
type Status uint8

// The states of a member.
const (
	Alive Status = iota
	// Failed: it did not answer for about a second.
	Failed
	// Left: it has left, and said so.
	Left
)

var statusNames = [...]string{"alive", "failed", "left"}

func (s Status) String() string { return statusNames[s] }

// Member is a node's description of itself.
type Member struct {
	Name, ID string
	// Addr is an IP address.
	Addr                                        string
	GossipPort, ActorPort, PeerPort, ClientPort int
	DiscoveryPort                               int // 0 if the node listens only on its gossip port
	Zone                                        string
	Cluster, ClusterID                          string
	Recovery                                    Recovery
	Incarnation                                 uint64
	Isolated                                    bool
	Witness                                     bool // it founds no cluster
	Status                                      Status
}

// Recovery describes the new cluster with which the rest of a cluster goes on that has lost most of its nodes. Gossip
// goes on among the nodes of both, so that those that come back learn of it. The zero value: there was no recovery.
type Recovery struct {
	Count int
	ID    string
}

// ClusterNow returns the identity that the member's cluster has now, "": it has none.
func (m *Member) CurrentClusterID() string { return cmp.Or(m.Recovery.ID, m.ClusterID) }

// GossipAddr is where the member can be joined.
func (m *Member) GossipAddr() string { return net.JoinHostPort(m.Addr, strconv.Itoa(m.GossipPort)) }

// localPort is the port at which nodes on the same machine find the member. The lowest one bootstraps the cluster.
func (m *Member) localPort() int { return cmp.Or(m.DiscoveryPort, m.GossipPort) }

// wireVersion is of the tags, and of how the catalog carries out its entries. A node with another one is not understood.
// 2: a member may keep its shards' data on a disk.
const wireVersion = "2"

// The tags, short as all of them share 512 bytes.
const (
	tagVersion, tagCluster, tagClusterID = "v", "c", "i"
	tagID, tagIncarnation, tagPorts      = "n", "k", "p"
	tagZone, tagIsolated, tagRecovery    = "z", "x", "r"
	tagWitness, tagDiscoveryPort         = "w", "d"
)

func (c *Config) tags(clusterID string, r Recovery) map[string]string {
	tags := map[string]string{
		tagVersion: wireVersion, tagCluster: c.Cluster, tagClusterID: clusterID, tagID: c.ID,
		tagIncarnation: strconv.FormatUint(c.Incarnation, 36),
		tagPorts:       fmt.Sprintf("%d,%d,%d", c.ClientPort, c.ActorPort, c.PeerPort),
		tagZone:        c.Zone,
	}
	if c.Isolated {
		tags[tagIsolated] = "1"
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

// parseMember reads and checks a node's description of itself.
func parseMember(s *serf.Member) (Member, error) {
	t := s.Tags
	m := Member{Name: s.Name, Addr: s.Addr.String(), GossipPort: int(s.Port), ID: t[tagID], Zone: t[tagZone],
		Cluster: t[tagCluster], ClusterID: t[tagClusterID], Isolated: t[tagIsolated] != "", Witness: t[tagWitness] != ""}
	bad := func(what string) (Member, error) {
		return Member{}, fmt.Errorf("the node %.*q at %s is no Troupe node of this version: %s", maxNameLength, m.Name, m.GossipAddr(), what)
	}
	switch {
	case t[tagVersion] != wireVersion:
		return bad("its version")
	case !IsValidName(m.Name) || !IsValidName(m.Cluster) || m.Zone != "" && !IsValidName(m.Zone):
		return bad("its names")
	case !isHexID(m.ID) || m.ClusterID != "" && !isHexID(m.ClusterID):
		return bad("its identities")
	}
	var err error
	if m.Incarnation, err = strconv.ParseUint(t[tagIncarnation], 36, 64); err != nil {
		return bad("its incarnation")
	}
	if r := t[tagRecovery]; r != "" {
		times, id, _ := strings.Cut(r, ",")
		n, err := strconv.ParseUint(times, 10, 31)
		if err != nil || n == 0 || !isHexID(id) || m.ClusterID == "" {
			return bad("what it says of its cluster's recovery")
		}
		m.Recovery = Recovery{int(n), id}
	}
	ports := strings.Split(t[tagPorts], ",")
	if len(ports) != 3 {
		return bad("its ports")
	}
	for i, to := range []*int{&m.ClientPort, &m.ActorPort, &m.PeerPort} {
		port, err := strconv.ParseUint(ports[i], 10, 16)
		if err != nil {
			return bad("its ports")
		}
		*to = int(port)
	}
	discoveryPort, err := strconv.ParseUint(cmp.Or(t[tagDiscoveryPort], "0"), 10, 16)
	if err != nil {
		return bad("its ports")
	}
	m.DiscoveryPort = int(discoveryPort)
	switch s.Status {
	case serf.StatusFailed:
		m.Status = Failed
	case serf.StatusLeft:
		m.Status = Left
	default: // one that is leaving still answers
		m.Status = Alive
	}
	return m, nil
}

// parseMembers returns the members in the order of their names.
func parseMembers(all []serf.Member) []Member {
	list := make([]Member, 0, len(all))
	for i := range all {
		if m, err := parseMember(&all[i]); err == nil {
			list = append(list, m)
		}
	}
	slices.SortFunc(list, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	return list
}
