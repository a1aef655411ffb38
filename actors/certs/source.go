package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"sync"
	"sync/atomic"
	"time"
)

// Source provides the current TLS configurations of a node. Each call reloads the files if they have changed. While the
// new files are unusable, for example because a certificate has been written but its key has not, all of the previous
// ones stay in use. A Source is safe for concurrent use. Its errors are of type *Error.
type Source struct {
	usage   Usage
	options atomic.Pointer[Options]

	mu                sync.Mutex
	bundle            *bundle
	status            Status
	loaded, attempted version     // the inputs of bundle, and of the last attempt to replace it
	clients           *tls.Config // the cached result of ForClients, or nil
	clientsSince      time.Time
}

// version identifies the inputs of a bundle.
type version struct {
	options          Options
	files, nodeFiles uint64
}

// Status describes the certificates in use.
type Status struct {
	// Generation counts the times that changed files or settings took effect.
	Generation int
	// Refused is the reason why the files on disk are not in use, or nil if they are.
	Refused error
	// Defect is a reason why others reject the certificates in use, or nil.
	Defect error
	// Expiry is the first time at which a certificate or its CA expires, and ExpiryFile holds that certificate. They
	// are zero if the node has no certificates.
	Expiry     time.Time
	ExpiryFile string
	// NodeCAs and ClientCAs are fingerprints of the CAs that are trusted for nodes and for clients, or "" if unused.
	NodeCAs, ClientCAs string
}

// NewSource loads the initial files. It fails if other nodes would reject them. A defect that concerns only clients
// appears in Status instead, because Redis starts with such a certificate, and clients may not verify it.
func NewSource(u Usage, o Options) (*Source, error) {
	s := &Source{usage: u}
	s.Set(o)
	s.attempted = s.readVersion()
	b, err := load(u, o)
	if err != nil {
		return nil, err
	}
	if defects := b.nodeDefects(); len(defects) > 0 {
		return nil, defects[0]
	}
	s.loaded = s.attempted
	s.install(b)
	return s, nil
}

// Validate returns an error if the options could not take effect.
func (s *Source) Validate(o Options) error {
	next, err := load(s.usage, o)
	if err != nil {
		return err
	}
	return s.current().checkReplacement(next)
}

// Set changes the options for subsequent handshakes.
func (s *Source) Set(o Options) { s.options.Store(&o) }

func (s *Source) readVersion() version {
	v := version{options: *s.options.Load()}
	if v.options.Files != (Files{}) {
		v.files = v.options.Digest()
	}
	if n := s.usage.Nodes; n != nil {
		v.nodeFiles = Files{CertFile: n.CertFile, KeyFile: n.KeyFile, CACertFile: n.CAFile}.Digest()
	}
	return v
}

// reload loads the files if they have changed or force is set. The caller must hold s.mu.
func (s *Source) reload(force bool) {
	v := s.readVersion() // The version is read first, so that a change during the load is not missed.
	if v == s.attempted && !force {
		return
	}
	s.attempted = v
	next, err := load(s.usage, v.options)
	if err == nil {
		err = s.bundle.checkReplacement(next)
	}
	s.status.Refused = err
	if err != nil {
		return
	}
	s.install(next)
	if v != s.loaded {
		s.loaded, s.clients = v, nil
		s.status.Generation++
	}
}

func (s *Source) install(b *bundle) {
	s.bundle, s.status = b, Status{Generation: s.status.Generation}
	s.status.Expiry, s.status.ExpiryFile = b.expiry()
	if defects := b.defects(); len(defects) > 0 {
		s.status.Defect = defects[0]
	} else if b.options.ClientCertFile != "" && b.options.ClientKeyFile == "" {
		s.status.Defect = errorf("tls-client-cert-file", "it has no effect without tls-client-key-file")
	}
	if b.internal != nil {
		s.status.NodeCAs = b.internal.trusted.fingerprint()
	}
	if b.clientAuth() != tls.NoClientCert {
		s.status.ClientCAs = b.external.trusted.fingerprint()
	}
}

func (s *Source) current() *bundle {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reload(false)
	return s.bundle
}

// Status returns the current status. It verifies faulty files again even if they are unchanged, because a certificate
// can become valid as time passes.
func (s *Source) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reload(s.status.Refused != nil || s.status.Defect != nil)
	return s.status
}

// ForClients returns the configuration for one handshake on a client port. It requires Usage.Clients. The caller must
// not modify the result.
//
// A TLS session can be resumed only with the configuration that created it. The configuration is replaced after a
// reload, so that no session outlives its CA, and once SessionCacheTimeout has elapsed.
func (s *Source) ForClients() *tls.Config {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reload(false)
	o := &s.bundle.options
	resumable := o.SessionCaching && o.SessionCacheTimeout != 0
	if s.clients == nil || resumable && time.Since(s.clientsSince) >= o.SessionCacheTimeout {
		s.clients, s.clientsSince = s.bundle.external.serverConfig(s.bundle.clientAuth()), time.Now()
		s.clients.SessionTicketsDisabled = !resumable
		s.clients.DynamicRecordSizingDisabled = true // Small records would cost one system call each.
	}
	return s.clients
}

// FromNodes returns the configuration for a port that accepts other nodes. It follows later reloads, and it requires
// Usage.Nodes. As in Redis Cluster, a node must present a certificate regardless of tls-auth-clients.
func (s *Source) FromNodes() *tls.Config {
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		c := s.current().internal.serverConfig(tls.RequireAndVerifyClientCert)
		c.SessionTicketsDisabled = true // A resumed session would survive a change of CA.
		return c, nil
	}}
}

// ToNode returns the configuration for one connection to the node at host. It requires Usage.Nodes.
func (s *Source) ToNode(host string) *tls.Config {
	c := s.current().internal.clientConfig(x509.NewCertPool())
	c.ServerName = cmp.Or(s.usage.Nodes.Name, host)
	return c
}

// ToServer returns the configuration for one connection to another server, for an import or MIGRATE. It trusts both the
// system's CAs and the configured ones. Unlike in Redis, the server's certificate must match the host name.
func (s *Source) ToServer() (c *tls.Config, err error) {
	id := s.current().external
	if id == nil { // A rediss:// URL needs TLS even if no setting turns it on.
		if id, err = s.options.Load().load(false); err != nil {
			return nil, err
		}
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	return id.clientConfig(roots), nil
}
