// Package console serves a node's page for people, and what monitoring asks for: /metrics, /health and /ready.
// Every node's page shows the whole cluster.
package console
