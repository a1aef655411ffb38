// Package console serves a node's web console and its monitoring endpoints: /metrics, /health, /ready and
// /safe-to-stop. It also evaluates alerts and delivers them to the log and a webhook.
//
// Every node's console shows the whole cluster. The watcher polls the nodes for stats and builds a view, which is a
// snapshot of the cluster's state that is streamed to browsers. The guard authenticates requests. The Keys screen has
// its own endpoints, which preserve binary data and make edits conditional.
package console
