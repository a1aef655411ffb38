// Package health says in sentences how a cluster is, and what to do about it. The console, its title, the command line
// and alerts all show these: none of them judges by itself.
package health
