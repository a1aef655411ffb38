// Package freeport finds free loopback ports for servers that are about to be started.
package freeport
