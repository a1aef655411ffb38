// Package connlimit limits the number of connections that unauthenticated clients can hold open, so that they cannot
// exhaust the process's file descriptors. With a simple limit such as netutil.LimitListener, they could lock out all
// other clients instead. A Pool therefore admits a new connection by closing one that has not authenticated.
package connlimit
