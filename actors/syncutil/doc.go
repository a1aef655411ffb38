// Package syncutil provides a mutex that may be held while waiting for a timer or the network.
package syncutil
