package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"time"
)

const (
	// authorityLifetime and certificateLifetime are the validity periods of generated certificates.
	authorityLifetime   = 10 * 365 * 24 * time.Hour
	certificateLifetime = 2 * 365 * 24 * time.Hour
	// maxClockSkew is how far certificates are backdated, to allow for machines whose clocks are behind the issuer's.
	maxClockSkew = time.Hour
)

// PEMPair is a certificate and its private key, both PEM-encoded.
type PEMPair struct{ Cert, Key []byte }

// NewAuthority generates a self-signed certificate authority for one cluster.
func NewAuthority(name string) (PEMPair, error) {
	return sign(&x509.Certificate{
		Subject:               pkix.Name{CommonName: name},
		NotAfter:              time.Now().Add(authorityLifetime),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
	}, nil)
}

// NewCertificate issues a certificate for a node that is reachable at hosts, which may be DNS names or IP addresses.
// The certificate is valid for both server and client authentication.
func NewCertificate(authority PEMPair, hosts ...string) (PEMPair, error) {
	if len(hosts) == 0 {
		return PEMPair{}, errors.New("certificate: at least one host is required")
	}
	parent, err := tls.X509KeyPair(authority.Cert, authority.Key)
	if err != nil {
		return PEMPair{}, fmt.Errorf("certificate: load CA: %w", err)
	}
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: hosts[0]},
		NotAfter:              time.Now().Add(certificateLifetime),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return sign(template, &parent)
}

// sign generates a key and signs a certificate for it based on template. If parent is nil, the certificate is
// self-signed.
func sign(template *x509.Certificate, parent *tls.Certificate) (PEMPair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return PEMPair{}, fmt.Errorf("certificate: %w", err)
	}
	if template.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127)); err != nil {
		return PEMPair{}, fmt.Errorf("certificate: %w", err)
	}
	template.NotBefore = time.Now().Add(-maxClockSkew)
	signer, signKey := template, any(key)
	if parent != nil {
		if !parent.Leaf.IsCA {
			return PEMPair{}, errors.New("certificate: issuer is not a CA")
		}
		signer, signKey = parent.Leaf, parent.PrivateKey
		if template.NotAfter.After(signer.NotAfter) {
			template.NotAfter = signer.NotAfter
		}
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, signer, &key.PublicKey, signKey)
	if err != nil {
		return PEMPair{}, fmt.Errorf("certificate: %w", err)
	}
	encoded, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return PEMPair{}, fmt.Errorf("certificate: %w", err)
	}
	return PEMPair{
		Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		Key:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded}),
	}, nil
}
