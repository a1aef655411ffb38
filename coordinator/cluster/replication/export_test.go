package replication

import (
	"crypto/tls"
	"net"
	"testing"
)

// NewTestNetwork returns the production Network with the epoll or the portable driver. The external test package sets
// this variable, because the implementation imports this package.
var NewTestNetwork func(t testing.TB, portable bool) Network

// NewTestTLSClient is eventloop.TLSClient. It is set together with NewTestNetwork.
var NewTestTLSClient func(net.Conn, *tls.Config) *tls.Conn
