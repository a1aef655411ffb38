package session

import (
	"regexp"

	"github.com/troupedb/troupe/shard/reply"
)

// ErrSentinel is the reply to the commands with which Redis Sentinel reconfigures a server.
const ErrSentinel reply.Error = "ERR Sentinel cannot reconfigure this cluster, which handles its own failover."

// sentinelName matches the client name of Sentinel's command connection.
var sentinelName = regexp.MustCompile(`^sentinel-[0-9a-f]{8}-cmd$`)

// IsSentinel reports whether the client is the connection that a Redis Sentinel uses to reconfigure a server.
func (s *Session) IsSentinel() bool { return sentinelName.MatchString(s.Name) }
