// Package benchcmd implements `troupe bench`. It turns flags into a configuration for the load generator in bench/load.
package benchcmd
