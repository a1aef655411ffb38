// Package connlimit bounds the connections that strangers can hold open, so that they cannot use up the process's file
// descriptors. A plain limit, such as netutil.LimitListener, would let them lock everybody else out instead. A Pool
// therefore makes room for a new connection by closing one that has not authenticated.
package connlimit
