package cli

import (
	"path/filepath"

	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// Names of the files in a directory created by `troupe cert`.
const (
	CAFile       = "ca.pem"         // the CA for nodes
	ClientCAFile = "clients-ca.pem" // the CA for clients
	CertFile     = "cert.pem"
	KeyFile      = "key.pem"
)

// DefaultClientName is the name of the client for which `troupe cert` creates a directory by default.
const DefaultClientName = "client"

// IsNodeDir reports whether `troupe cert` created dir for a node.
func IsNodeDir(dir string) bool {
	return PathExists(dir, nodeauth.FileName) || PathExists(dir, ClientCAFile)
}

// FilesIn returns the paths of the TLS files in a client directory created by `troupe cert`.
func FilesIn(dir string) suggest.Files {
	path := func(name string) string { return filepath.Join(dir, name) }
	return suggest.Files{Dir: dir, CACert: path(CAFile), Cert: path(CertFile), Key: path(KeyFile)}
}
