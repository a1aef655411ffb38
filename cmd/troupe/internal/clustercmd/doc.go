// Package clustercmd implements the commands that show and change the state of a cluster: `troupe cluster`, `troupe
// top`, `troupe diagnose` and `troupe metrics`. They reach a node only through its client port.
package clustercmd
