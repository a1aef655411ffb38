// Package credentials monitors a node's certificates and cluster secret, so that a configuration error is reported
// immediately instead of at the next restart.
//
// Credentials are checked only when a connection opens, and nodes keep their connections until one of them restarts.
// A Monitor therefore does what a restart would do: it reads the files, and makes new handshakes with the other nodes.
// It puts a changed cluster secret into effect, and reports everything that fails to the log and the health checks.
package credentials
