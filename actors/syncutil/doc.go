// Package syncutil provides the means of synchronization that package sync lacks.
package syncutil
