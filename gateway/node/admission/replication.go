package admission

import (
	"net"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// Replication holds the replication settings.
type Replication struct {
	MinReplicas            int           // min-replicas-to-write; 0 disables the check
	PingPeriod             time.Duration // repl-ping-replica-period
	Timeout                time.Duration // repl-timeout
	BacklogTTL             time.Duration // repl-backlog-ttl; 0 means forever
	Upstream               *Upstream     // nil unless an import is in progress or the cluster is a standby
	Superseded             bool          // writes are refused because the cluster's standby has been promoted
	MasterUser, MasterAuth string        // used if the upstream URL has no credentials
	ReadOnly               bool          // replica-read-only, which a standby ignores
	ServeStale             bool          // replica-serve-stale-data
}

// Upstream describes the source of an import, or the archive that a standby follows. It is immutable.
type Upstream struct {
	ID    string                // unique for each import
	Node  topology.MemberNumber // the node that runs the import
	URL   string                // includes the password; empty when a client uploads files
	Host  string
	Port  int
	State UpstreamState // as last reported by Node
	// RequestedBy describes the client that started the import.
	RequestedBy string
	// MayScan lets the import use SCAN and DUMP if the source refuses PSYNC. REPLICAOF does not set it, because such an
	// import is complete only after the comparison of `troupe import switch`.
	MayScan bool
	// Synced is set once the import has been in the state UpstreamUp.
	Synced bool
	// Archive is the URL of a standby's archive, and empty for an import. A standby has no Node, URL or Port, because
	// the catalog's leader follows the archive; see package standby.
	Archive string
	// Replace lets a standby delete the keys that the cluster had when it was started.
	Replace bool
}

// StandbyHost is the Host of a standby, which ROLE and INFO report.
const StandbyHost = "archive"

// IsStandby reports whether u makes the cluster a standby. u may be nil.
func (u *Upstream) IsStandby() bool { return u != nil && u.Archive != "" }

// IsLoading reports whether the cluster's data is incomplete. u may be nil.
func (u *Upstream) IsLoading() bool { return u != nil && u.State == UpstreamLoading }

// Address returns the upstream server's host and port, or "files" for an import from files.
func (u *Upstream) Address() string {
	if u.URL == "" {
		return u.Host
	}
	return net.JoinHostPort(u.Host, strconv.Itoa(u.Port))
}

// Orphaned reports whether the node that runs the import is down or has been removed. Such a node cannot update State
// itself.
func (u *Upstream) Orphaned(topo *topology.Topology) bool {
	node := topo.Member(u.Node)
	return !u.IsStandby() && (node == nil || node.State == topology.Down)
}

// EffectiveState returns the state of the upstream link under the given topology. An orphaned link is never reported as
// up.
func (u *Upstream) EffectiveState(topo *topology.Topology) UpstreamState {
	if u.State == UpstreamUp && u.Orphaned(topo) {
		return UpstreamDown
	}
	return u.State
}

// UpstreamState is the state of the link to the upstream server. The values are those that ROLE reports.
type UpstreamState string

// These are the states of the link.
const (
	UpstreamDown    UpstreamState = "connect" // the data is complete, but may be stale
	UpstreamLoading UpstreamState = "sync"    // the data is incomplete
	UpstreamUp      UpstreamState = "connected"
)
