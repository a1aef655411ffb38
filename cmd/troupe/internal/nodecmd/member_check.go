package nodecmd

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/terminal"
)

// checkIsolated rejects the flags that conflict with --isolated.
func (m *memberFlags) checkIsolated() error {
	if len(m.Join) > 0 || m.Expect > 0 {
		return errors.New("--isolated cannot be combined with --join or --bootstrap-expect")
	}
	if m.Witness {
		return errors.New("--isolated cannot be combined with --witness")
	}
	if m.ReplicationFactor > 1 {
		return errors.New("--isolated cannot be combined with a --replication-factor above 1")
	}
	return nil
}

// check rejects invalid values and combinations of flags.
func (m *memberFlags) check() error {
	if m.ReplicationFactor < 0 || m.ReplicationFactor > topology.MaxReplicationFactor {
		return fmt.Errorf("--replication-factor %d: must be between 1 and %d",
			m.ReplicationFactor, topology.MaxReplicationFactor)
	}
	for _, n := range []struct{ flag, name string }{{"name", m.Name}, {"cluster", m.Cluster}, {"zone", m.Zone}} {
		if n.name != "" && !membership.IsValidName(n.name) {
			return fmt.Errorf("--%s %s: %w", n.flag, terminal.Quote(n.name), membership.ErrInvalidName)
		}
	}
	if _, err := net.LookupHost(m.Host); m.Host != "" && err != nil {
		return fmt.Errorf("--advertise %s: cannot resolve this name", terminal.Quote(m.Host))
	}
	for _, p := range []struct {
		flag string
		port int
	}{{"gossip-port", m.GossipPort}, {"actor-port", m.ActorPort}, {"peer-port", m.PeerPort}} {
		if p.port < 0 || p.port > 65535 {
			return fmt.Errorf("--%s %d: must be between 1 and 65535, or 0 to pick a free port", p.flag, p.port)
		}
	}
	if m.Expect > 0 && len(m.Join) == 0 {
		return errors.New("--bootstrap-expect requires --join with the addresses of the expected nodes")
	}
	if len(m.Founders) > 0 && (m.Expect == 0 || m.Expect > len(m.Founders)) {
		return fmt.Errorf("--bootstrap-from requires --bootstrap-expect with a number from 1 to %d", len(m.Founders))
	}
	return nil
}

// checkTLSFiles verifies that all three TLS files are specified and readable.
func (m *memberFlags) checkTLSFiles() error {
	for _, f := range []struct{ flag, name string }{{"tls-cert", m.cert}, {"tls-key", m.key}, {"tls-ca", m.ca}} {
		if f.name == "" {
			return fmt.Errorf("--%s is missing; --tls-cert, --tls-key and --tls-ca must be set together", f.flag)
		}
		if _, err := os.ReadFile(f.name); err != nil {
			var pathErr *fs.PathError
			if errors.As(err, &pathErr) {
				err = pathErr.Err // drop the path, which the message already includes
			}
			return fmt.Errorf("--%s %s: %w", f.flag, f.name, err)
		}
	}
	return nil
}
