// Package certs builds the TLS configuration for a node's client ports from the Redis tls-* settings, and reloads the
// certificate files when they change. TLS between nodes is handled by actors/transport.
package certs
