package peer

import (
	"context"
	"net"
	"strconv"

	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/eventloop"
)

// rejection is a handshake with one incarnation of a peer that failed because of the credentials of either side.
type rejection struct {
	recipient string
	err       error
}

// dialAuthenticated dials a member and authenticates with the given secret.
func (n *Network) dialAuthenticated(
	ctx context.Context, m *topology.Member, s nodeauth.Secret, p nodeauth.Purpose,
) (net.Conn, error) {
	c, err := network.DialTimeout(ctx, n.Dialer, net.JoinHostPort(m.Host, strconv.Itoa(m.PeerPort)), handshakeTimeout)
	if err != nil {
		return nil, err
	}
	if n.ClientTLS != nil {
		c = eventloop.TLSClient(c, n.ClientTLS(m.Host))
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if err := s.Connect(ctx, c, p, recipientName(m)); err != nil {
		return nil, err
	}
	return c, nil
}

// recordHandshake records the result of dialAuthenticated, and logs the first of a series of rejections. An error of
// the network says nothing about credentials, so it changes nothing.
func (n *Network) recordHandshake(m *topology.Member, err error) {
	if err == nil {
		n.rejections[m.Number].Store(nil)
	} else if nodeauth.IsRejection(err) {
		if n.Rejection(m) == nil {
			n.Logger.Warn("handshake with node failed", "peer", m.Name, "error", err)
		}
		n.rejections[m.Number].Store(&rejection{recipientName(m), err})
	}
}

// Rejection returns the error of the last handshake with a member if either side rejected the other's credentials, and
// nil otherwise.
func (n *Network) Rejection(m *topology.Member) error {
	if r := n.rejections[m.Number].Load(); r != nil && r.recipient == recipientName(m) {
		return r.err
	}
	return nil
}

// Probe makes a new handshake with a member, in order to update Rejection.
func (n *Network) Probe(ctx context.Context, m *topology.Member) {
	n.recordHandshake(m, n.TrySecret(ctx, m, n.Secret, nodeauth.Peer))
}

// TrySecret returns nil if a handshake with a member succeeds with the given secret and purpose.
func (n *Network) TrySecret(ctx context.Context, m *topology.Member, s nodeauth.Secret, p nodeauth.Purpose) error {
	c, err := n.dialAuthenticated(ctx, m, s, p)
	if err == nil {
		c.Close()
	}
	return err
}
