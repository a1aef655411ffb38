// Package connlimit limits the number of connections that unauthenticated clients can hold open, so that they cannot
// exhaust the process's file descriptors. A simple limit such as netutil.LimitListener would let those clients occupy
// every slot and lock out all others. A full Pool instead admits a new connection by closing an unauthenticated one.
package connlimit
