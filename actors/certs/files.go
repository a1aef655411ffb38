package certs

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"hash/maphash"
	"os"
	"path/filepath"
	"slices"
)

// keyPair is a certificate with its private key.
type keyPair struct {
	tls.Certificate
	chain         []*x509.Certificate // the leaf, followed by any intermediate CAs
	setting, file string              // where the certificate came from
}

func readFile(setting, name string) ([]byte, error) {
	if name == "" {
		return nil, errorf(setting, "this file is required for TLS; run `troupe cert` to generate the required files")
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, errorf(setting, "%s: %v", name, errors.Unwrap(err))
	}
	return text, nil
}

func loadKeyPair(certSetting, certFile, keySetting, keyFile string) (*keyPair, error) {
	cert, err := readFile(certSetting, certFile)
	if err != nil {
		return nil, err
	}
	key, err := readFile(keySetting, keyFile)
	if err != nil {
		return nil, err
	}
	p := &keyPair{chain: Parse(cert), setting: certSetting, file: certFile}
	switch p.Certificate, err = tls.X509KeyPair(cert, key); {
	case err != nil && bytes.Contains(key, []byte("ENCRYPTED")):
		return nil, errorf(keySetting,
			"passphrase-protected keys are not supported; remove the passphrase with `openssl pkey -in %s`", keyFile)
	case err != nil:
		return nil, errorf(certSetting, "cannot load %s with key %s: %v", certFile, keyFile, err)
	}
	return p, nil
}

// present is a tls.Config.GetClientCertificate. It presents the certificate even if the server asks for another CA, so
// that the server can log what is wrong with it.
func (p *keyPair) present(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	return &p.Certificate, nil
}

// Parse returns the certificates in PEM text. It skips everything else.
func Parse(text []byte) (found []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			found = append(found, c)
		}
	}
	return found
}

// authorities is a set of trusted CAs.
type authorities struct {
	certs []*x509.Certificate
	path  string // the file or directory that they came from, or the first of the two
}

// add adds the CAs in files, which belong to a setting with the value path. It does nothing if path is empty.
func (a *authorities) add(setting, path string, files ...string) error {
	before := len(a.certs)
	for _, name := range files {
		text, _ := os.ReadFile(name) // A directory may have unreadable entries, such as subdirectories.
		a.certs = append(a.certs, Parse(text)...)
	}
	if path != "" && len(a.certs) == before {
		return errorf(setting, "%s is unreadable or contains no certificate", path)
	}
	if a.path == "" {
		a.path = path
	}
	return nil
}

// fingerprint identifies the set, regardless of its order. It is "" for the empty set.
func (a *authorities) fingerprint() string {
	if len(a.certs) == 0 {
		return ""
	}
	var encoded [][]byte
	for _, c := range a.certs {
		encoded = append(encoded, c.Raw)
	}
	slices.SortFunc(encoded, bytes.Compare)
	return fmt.Sprintf("%.8x", sha256.Sum256(bytes.Join(slices.CompactFunc(encoded, bytes.Equal), nil)))
}

func poolOf(certs []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certs {
		pool.AddCert(c)
	}
	return pool
}

// filesIn returns the paths of a directory's entries, or nil if it is unreadable.
func filesIn(dir string) (names []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		names = append(names, filepath.Join(dir, e.Name()))
	}
	return names
}

// maxDigestBytes is the size of the largest file that Digest reads. It protects a node from a mistaken path.
const maxDigestBytes = 16 << 20

var digestSeed = maphash.MakeSeed()

// Digest returns a number that changes whenever one of the files does. It is comparable only within this process.
//
// It covers the contents, because a renewed certificate often has the same size, and some tools preserve timestamps.
// For CACertDir, which can have hundreds of entries, it covers only the metadata.
func (f Files) Digest() uint64 {
	var h maphash.Hash
	h.SetSeed(digestSeed)
	for i, name := range []string{f.CertFile, f.KeyFile, f.ClientCertFile, f.ClientKeyFile, f.CACertFile} {
		// Reading a pipe or a device could block.
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() && info.Size() <= maxDigestBytes {
			text, _ := os.ReadFile(name) // An unreadable file counts as empty.
			fmt.Fprintf(&h, "%d %s", i, text)
		}
	}
	for _, name := range filesIn(f.CACertDir) {
		if info, err := os.Stat(name); err == nil {
			fmt.Fprintln(&h, name, info.ModTime().UnixNano(), info.Size(), info.Mode())
		}
	}
	return h.Sum64()
}
