package session

import "github.com/troupedb/troupe/shard/storage/rdb/codec"

// Role is the role of a connection in replication.
type Role uint8

// These are the roles of a connection.
const (
	RoleClient     Role = iota
	RoleDownstream      // receives the replication stream
	RoleUpstream        // delivers the commands of the upstream server
)

// Link holds the replication state of a connection.
type Link struct {
	Role Role
	// Host, Port, RDBOnly and NoKeys are set by REPLCONF.
	Host            string
	Port            int
	RDBOnly, NoKeys bool
	// Target is the release of Valkey that the server has announced with REPLCONF. If it has announced none, it is
	// assumed to be Redis.
	Target codec.Target
	// IsTroupe is set if the server has announced version.CapaTroupe.
	IsTroupe bool
	Closed   func() // called when the connection closes; may be nil
}

// Is reports whether the connection has role r. A nil link has RoleClient.
func (l *Link) Is(r Role) bool {
	return l == nil && r == RoleClient || l != nil && l.Role == r
}
