package main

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

// alone checks that a node which is to be alone is not told anything else.
func (m *memberFlags) checkIsolated() error {
	if len(m.Join) > 0 || m.Expect > 0 {
		return errors.New("--isolated: leave out --join and --bootstrap-expect, or --isolated")
	}
	if m.Witness {
		return errors.New("--isolated: leave out --witness, which is for the nodes of a cluster, or --isolated")
	}
	if m.ReplicationFactor > 1 {
		return errors.New("--isolated: leave out --replication-factor, which are at other nodes, or --isolated")
	}
	return nil
}

// check tells which flags do not go together, or have a value that cannot be.
func (m *memberFlags) check() error {
	if m.ReplicationFactor < 0 || m.ReplicationFactor > topology.MaxReplicationFactor {
		return fmt.Errorf("--replication-factor %d: give a number from 1 to %d", m.ReplicationFactor, topology.MaxReplicationFactor)
	}
	for _, n := range []struct{ flag, name string }{{"name", m.Name}, {"cluster", m.Cluster}, {"zone", m.Zone}} {
		if n.name != "" && !membership.IsValidName(n.name) {
			return fmt.Errorf("--%s %s: %w", n.flag, terminal.Quote(n.name), membership.ErrInvalidName)
		}
	}
	if _, err := net.LookupHost(m.Host); m.Host != "" && err != nil {
		return fmt.Errorf("--advertise %s: no address is known by this name", terminal.Quote(m.Host))
	}
	for _, p := range []struct {
		flag string
		port int
	}{{"gossip-port", m.GossipPort}, {"actor-port", m.ActorPort}, {"peer-port", m.PeerPort}} {
		if p.port < 0 || p.port > 65535 {
			return fmt.Errorf("--%s %d: a port is a number from 1 to 65535, or 0 for one that is free", p.flag, p.port)
		}
	}
	if m.Expect > 0 && len(m.Join) == 0 {
		return errors.New("--bootstrap-expect: give --join, too, the addresses of the nodes that are expected")
	}
	return nil
}

// checkFiles tells which of the files for TLS is not given, or cannot be read.
func (m *memberFlags) checkTLSFiles() error {
	for _, f := range []struct{ flag, name string }{{"tls-cert", m.cert}, {"tls-key", m.key}, {"tls-ca", m.ca}} {
		if f.name == "" {
			return fmt.Errorf("--%s is missing: --tls-cert, --tls-key and --tls-ca go together", f.flag)
		}
		if _, err := os.ReadFile(f.name); err != nil {
			var why *fs.PathError
			if errors.As(err, &why) {
				err = why.Err // without the name, which stands there already
			}
			return fmt.Errorf("--%s %s: %w", f.flag, f.name, err)
		}
	}
	return nil
}
