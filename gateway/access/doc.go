// Package access records the requests that a node has denied. Log holds the entries of ACL LOG, and LoginLimiter counts
// failed logins by address. Users and their rules are defined in shard/command/acl.
package access
