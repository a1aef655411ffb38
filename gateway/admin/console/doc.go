// Package console serves a node's web console and its monitoring endpoints: /metrics, /health and /ready. It also
// evaluates alerts and delivers them to the log and a webhook.
//
// Every node's console shows the whole cluster. A watcher polls the nodes for stats and builds the view that is
// streamed to browsers, and a guard authenticates requests.
package console
