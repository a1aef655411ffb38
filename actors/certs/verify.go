package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"time"
)

// defects returns the reasons for which the other end of a connection would reject the bundle's certificates.
func (b *bundle) defects() []*Error {
	found := b.nodeDefects()
	if b.Clients {
		found = append(found, b.external.server.checkLeaf(x509.ExtKeyUsageServerAuth))
	}
	if id := b.external; id != nil && id.client != id.server {
		found = append(found, id.client.checkLeaf(x509.ExtKeyUsageClientAuth))
	}
	if b.clientAuth() != tls.NoClientCert && time.Now().After(b.external.trusted.notAfter()) {
		found = append(found, errorf("tls-ca-cert-file", "every CA in %s has expired", b.external.trusted.path))
	}
	return nonNil(found...)
}

// nodeDefects returns the reasons for which a node that trusts the same CAs would reject this node.
func (b *bundle) nodeDefects() []*Error {
	id, hosts := b.internal, b.Hosts
	if id == nil {
		return nil
	}
	if b.Nodes.Name != "" {
		hosts = []string{b.Nodes.Name}
	}
	return nonNil(
		id.server.checkHosts(hosts),
		id.server.checkChain(&id.trusted, x509.ExtKeyUsageServerAuth),
		id.client.checkChain(&id.trusted, x509.ExtKeyUsageClientAuth),
	)
}

// checkReplacement returns an error if next must not replace b. A defect that b has too is no obstacle, because an
// expired certificate must not prevent an unrelated change, such as the removal of a CA.
func (b *bundle) checkReplacement(next *bundle) error {
	// Redis lets CONFIG SET change the CA and the certificate one after the other, so they may not match in between.
	reconfigured := next.internal == next.external && next.options.Files != b.options.Files
	known := b.defects()
	for _, defect := range next.defects() {
		isKnown := slices.ContainsFunc(known, func(e *Error) bool { return *e == *defect })
		if !isKnown && !(defect.untrusted && reconfigured) {
			return defect
		}
	}
	// Clients may know the node by another name, so their certificate does not have to cover the advertised address.
	// But if a file stops covering it, the file was probably meant for another node.
	if b.Clients && len(b.Hosts) > 0 && next.options.CertFile == b.options.CertFile &&
		b.external.server.checkHosts(b.Hosts[:1]) == nil {
		if defect := next.external.server.checkHosts(b.Hosts[:1]); defect != nil {
			return defect
		}
	}
	return nil
}

func (p *keyPair) checkHosts(hosts []string) *Error {
	for _, host := range hosts {
		if err := p.Leaf.VerifyHostname(host); err != nil {
			return errorf(p.setting, "the certificate in %s does not cover %s, by which this node is known "+
				"(--advertise or --tls-name): %v", p.file, host, err)
		}
	}
	return nil
}

var usageNames = map[x509.ExtKeyUsage]string{
	x509.ExtKeyUsageServerAuth: "serverAuth", x509.ExtKeyUsageClientAuth: "clientAuth",
}

// checkLeaf checks what can be checked without knowing the CA.
func (p *keyPair) checkLeaf(usage x509.ExtKeyUsage) *Error {
	switch c, now := p.Leaf, time.Now(); {
	case now.After(c.NotAfter):
		return errorf(p.setting, "the certificate in %s expired at %s", p.file, c.NotAfter.Format(time.RFC3339))
	case now.Before(c.NotBefore):
		return errorf(p.setting, "the certificate in %s is not valid before %s", p.file,
			c.NotBefore.Format(time.RFC3339))
	case len(c.ExtKeyUsage) > 0 && !slices.Contains(c.ExtKeyUsage, usage) &&
		!slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny):
		return errorf(p.setting, "the certificate in %s lacks the extended key usage %s", p.file, usageNames[usage])
	}
	return nil
}

func (p *keyPair) checkChain(trusted *authorities, usage x509.ExtKeyUsage) *Error {
	if defect := p.checkLeaf(usage); defect != nil {
		return defect
	}
	_, err := p.Leaf.Verify(x509.VerifyOptions{
		Roots: poolOf(trusted.certs), Intermediates: poolOf(p.chain[1:]), KeyUsages: []x509.ExtKeyUsage{usage},
	})
	if err == nil {
		return nil
	}
	// The text of this error includes the current time, which would make it look like a new defect every second.
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return errorf(p.setting, "the CA of the certificate in %s has expired or is not valid yet", p.file)
	}
	defect := errorf(p.setting, "the certificate in %s is not trusted by the CAs in %s: %v", p.file, trusted.path, err)
	_, defect.untrusted = errors.AsType[x509.UnknownAuthorityError](err)
	return defect
}

// notAfter returns the time at which the last of the CAs expires, or the zero time if there are none.
func (a *authorities) notAfter() (last time.Time) {
	for _, c := range a.certs {
		if c.NotAfter.After(last) {
			last = c.NotAfter
		}
	}
	return last
}

// issuersOf returns those of the CAs that have signed a certificate in p's chain.
func (a *authorities) issuersOf(p *keyPair) *authorities {
	return &authorities{certs: slices.DeleteFunc(slices.Clone(a.certs), func(ca *x509.Certificate) bool {
		return !slices.ContainsFunc(p.chain, func(c *x509.Certificate) bool {
			return slices.Equal(c.RawIssuer, ca.RawSubject) && c.CheckSignatureFrom(ca) == nil
		})
	})}
}

// expiry returns the first time at which a certificate that the node depends on expires, and the file that holds it.
func (b *bundle) expiry() (first time.Time, file string) {
	consider := func(t time.Time, path string) {
		if !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first, file = t, path
		}
	}
	if b.clientAuth() != tls.NoClientCert {
		consider(b.external.trusted.notAfter(), b.external.trusted.path)
	}
	for _, id := range nonNil(b.internal, b.external) {
		for _, p := range nonNil(id.server, id.client) {
			consider(id.trusted.issuersOf(p).notAfter(), id.trusted.path)
			for _, c := range p.chain {
				consider(c.NotAfter, p.file)
			}
		}
	}
	return first, file
}

func nonNil[T any](all ...*T) []*T {
	return slices.DeleteFunc(all, func(p *T) bool { return p == nil })
}
