// Package servertest starts a node inside a test process and talks to it as a client would.
package servertest
