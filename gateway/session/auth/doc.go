// Package auth secures a node's client connections.
//
// LoginLimiter rate-limits password guesses per client address. DenialLog holds the ACL LOG entries.
//
// Users and their rules are defined in shard/command/acl. Connections between nodes are authenticated by
// actors/nodeauth, and actors/certs configures TLS.
package auth
