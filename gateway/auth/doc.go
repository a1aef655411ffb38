// Package auth secures a node's client connections.
//
// TLSSource builds the TLS configuration of the client ports from the tls-* settings, and reloads the certificate files
// when they change. LoginLimiter limits the rate of password guesses by address, and DenialLog holds the entries of
// ACL LOG.
//
// Users and their rules are defined in shard/command/acl. Connections between nodes are authenticated by
// actors/nodeauth and encrypted by actors/transport.
package auth
