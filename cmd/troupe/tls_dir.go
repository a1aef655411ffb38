package main

import (
	"path/filepath"

	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/gateway/suggest"
)

// Names of the files in a directory created by `troupe cert`.
const (
	caFile       = "ca.pem"         // the CA for nodes
	clientCAFile = "clients-ca.pem" // the CA for clients
	certFile     = "cert.pem"
	keyFile      = "key.pem"
)

// defaultClientName is the name of the client for which `troupe cert` creates a directory by default.
const defaultClientName = "client"

// isNodeDir reports whether `troupe cert` created dir for a node.
func isNodeDir(dir string) bool {
	return pathExists(dir, nodeauth.FileName) || pathExists(dir, clientCAFile)
}

// filesIn returns the paths of the TLS files in a client directory created by `troupe cert`.
func filesIn(dir string) suggest.Files {
	path := func(name string) string { return filepath.Join(dir, name) }
	return suggest.Files{Dir: dir, CACert: path(caFile), Cert: path(certFile), Key: path(keyFile)}
}
