package admission

import (
	"crypto/x509"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/command/acl"
)

// Limits holds the settings that sessions read for every command or connection. A published Limits is immutable; CONFIG
// SET replaces it as a whole.
type Limits struct {
	Access
	Replication
	MaxClients    int
	MaxBulk       int64 // proto-max-bulk-len
	MaxQuery      int64 // client-query-buffer-limit
	MaxMemory     int64 // maxmemory; 0 means unlimited
	IdleSeconds   int   // timeout; 0 means never
	AuthSeconds   int   // auth-timeout; 0 means never
	KeepAlive     int   // tcp-keepalive, in seconds
	BusyMillis    int64 // busy-reply-threshold
	ProtectedMode bool
	StrictOrder   bool  // pipeline-order is strict
	CannotSave    bool  // the last save failed and stop-writes-on-bgsave-error rejects writes
	DiskFull      bool  // the disk that holds the node's log is full
	FullShards    []int // shards in the cluster that have reached data.Capacity; see Controller.ReportFullShards
	Coverage      Coverage
	Debug         DebugAccess
	Output        [3]OutputLimit // client-output-buffer-limit by class
	Slow          stats.SlowLimits
	FullDisks     []topology.MemberNumber // the other nodes that have reported DiskFull
}

// Access holds the access control settings.
type Access struct {
	Users           *acl.Users
	AllChannels     bool             // acl-pubsub-default
	LogEntries      int64            // acllog-max-len
	MaxFailures     int              // auth-max-failures
	CertificateUser CertificateField // tls-auth-clients-user
}

// CertificateField is the value of tls-auth-clients-user.
type CertificateField uint8

// These are the fields of a client certificate that can name a user.
const (
	NoField CertificateField = iota
	CommonName
	URI // the subject alternative names of type URI
)

// UserNames returns the user names that the field of a certificate holds.
func (f CertificateField) UserNames(cert *x509.Certificate) (names []string) {
	switch {
	case f == CommonName && cert.Subject.CommonName != "":
		names = append(names, cert.Subject.CommonName)
	case f == URI:
		for _, uri := range cert.URIs {
			names = append(names, uri.String())
		}
	}
	return names
}

// DebugAccess is the value of enable-debug-command.
type DebugAccess uint8

// These values determine which clients may use DEBUG.
const (
	DebugNobody DebugAccess = iota
	DebugAll
	DebugLocal // clients on the loopback interface
)

// OutputLimit is the client-output-buffer-limit of one client class. Hard and Soft are in bytes.
type OutputLimit struct {
	Hard, Soft  int64
	SoftSeconds int
}

// These are the client classes of client-output-buffer-limit.
const (
	ClassNormal = iota
	ClassReplica
	ClassPubSub
)

// HasRestrictions reports whether any limit is in effect that commands must be checked against.
func (l *Limits) HasRestrictions() bool {
	return l.MaxMemory > 0 || l.MinReplicas > 0 || l.CannotSave || l.DiskFull || l.Upstream != nil ||
		l.FullShards != nil || l.FullDisks != nil || l.Coverage.Required || l.Superseded
}

// AllowsDebug reports whether a client may use DEBUG. local is true if the client is on this machine.
func (l *Limits) AllowsDebug(local bool) bool {
	return l.Debug == DebugAll || l.Debug == DebugLocal && local
}
