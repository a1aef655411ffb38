// Package nodecmd implements `troupe node` and `troupe dev`. It turns flags, environment variables and a redis.conf
// into a server.Config, and runs the node as a process, with its log, signals and banner. The steps of a startup are in
// start.go.
package nodecmd
