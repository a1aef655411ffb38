// Package certs loads a node's TLS files, verifies them, and reloads them when they change. It also generates the
// certificates of `troupe cert`.
//
// One Source provides the configuration for every kind of connection: from clients, between nodes, and to other servers
// for imports and MIGRATE. Connections between nodes stay open for months, so a bad certificate would go unnoticed
// until a node restarts. A Source therefore verifies new files as the other end of a connection would, and keeps the
// previous ones in use if that fails.
package certs
