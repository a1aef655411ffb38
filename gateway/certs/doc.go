// Package certs makes the TLS configuration of a node's ports for clients from Redis's tls-* settings, and reads the files
// again when they change. TLS between nodes is in actors/transport.
package certs
