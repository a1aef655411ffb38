// Package auth secures a node's client connections.
//
// TLSSource builds the TLS configuration for the client ports from the tls-* settings, and reloads the certificate
// files when they change. LoginLimiter rate-limits password guesses per client address. DenialLog holds the ACL LOG
// entries.
//
// Users and their rules are defined in shard/command/acl. Connections between nodes are authenticated by
// actors/nodeauth and encrypted by actors/transport.
package auth
