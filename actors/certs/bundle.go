package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
)

// identity holds a node's own certificates, and the authorities that it trusts, for one kind of connection.
type identity struct {
	server, client *keyPair // for accepted and for dialed connections; nil if there is none
	trusted        authorities
	protocol       *tls.Config // see Options.protocol
}

// bundle is the result of loading all TLS files once. It is immutable.
type bundle struct {
	Usage
	options  Options
	external *identity // for clients and other servers; nil if neither a client port nor tls-replication uses TLS
	internal *identity // for other nodes; nil if Usage.Nodes is nil
}

// load reads the files that are in use. It does not verify the certificates.
func load(u Usage, o Options) (b *bundle, err error) {
	b = &bundle{Usage: u, options: o}
	shared := u.Nodes != nil && u.Nodes.CertFile == ""
	if u.Clients || shared || o.Replication {
		if b.external, err = o.load(u.Clients || shared); err != nil {
			return nil, err
		}
	}
	switch {
	case shared && len(b.external.trusted.certs) == 0:
		err = errorf("tls-ca-cert-file", "tls-cluster needs the CA that signs the certificates of the nodes")
	case b.clientAuth() != tls.NoClientCert && len(b.external.trusted.certs) == 0:
		err = errorf("tls-ca-cert-file", "specify the CA that signs client certificates, or set tls-auth-clients to no")
	case shared:
		b.internal = b.external
	case u.Nodes != nil:
		b.internal, err = u.Nodes.load(&o)
	}
	return b, err
}

// load reads the files of the tls-* settings. A certificate is optional unless the node accepts TLS connections.
func (o *Options) load(accepts bool) (id *identity, err error) {
	id = &identity{}
	if accepts || o.CertFile != "" {
		if id.server, err = loadKeyPair("tls-cert-file", o.CertFile, "tls-key-file", o.KeyFile); err != nil {
			return nil, err
		}
	}
	// As in Redis, the client certificate takes effect once its key is set too, so the two can be set one by one.
	id.client = id.server
	if o.ClientCertFile != "" && o.ClientKeyFile != "" {
		id.client, err = loadKeyPair("tls-client-cert-file", o.ClientCertFile, "tls-client-key-file", o.ClientKeyFile)
		if err != nil {
			return nil, err
		}
	}
	id.protocol, err = o.protocol()
	return id, cmp.Or(err, id.trusted.add("tls-ca-cert-file", o.CACertFile, o.CACertFile),
		id.trusted.add("tls-ca-cert-dir", o.CACertDir, filesIn(o.CACertDir)...))
}

func (n *NodeOptions) load(o *Options) (*identity, error) {
	pair, err := loadKeyPair("tls-cert", n.CertFile, "tls-key", n.KeyFile)
	if err != nil {
		return nil, err
	}
	id := &identity{server: pair, client: pair, protocol: &tls.Config{MinVersion: tls.VersionTLS13}}
	if o.Cluster {
		id.protocol, err = o.protocol()
	}
	return id, cmp.Or(err, id.trusted.add("tls-ca", n.CAFile, n.CAFile))
}

// clientAuth returns the policy of the client ports for client certificates.
func (b *bundle) clientAuth() tls.ClientAuthType {
	switch {
	case b.Clients && b.options.AuthClients == "yes":
		return tls.RequireAndVerifyClientCert
	case b.Clients && b.options.AuthClients == "optional":
		return tls.VerifyClientCertIfGiven
	}
	return tls.NoClientCert
}

// serverConfig returns a configuration for accepted connections. It never trusts the system's CAs.
func (id *identity) serverConfig(auth tls.ClientAuthType) *tls.Config {
	c := id.protocol.Clone()
	c.Certificates, c.ClientCAs, c.ClientAuth = []tls.Certificate{id.server.Certificate}, poolOf(id.trusted.certs), auth
	return c
}

// clientConfig returns a configuration for dialed connections. It adds the trusted CAs to roots.
func (id *identity) clientConfig(roots *x509.CertPool) *tls.Config {
	c := id.protocol.Clone()
	for _, ca := range id.trusted.certs {
		roots.AddCert(ca)
	}
	c.RootCAs = roots
	if id.client != nil {
		c.GetClientCertificate = id.client.present
	}
	return c
}
