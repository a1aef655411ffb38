// Package access remembers what a node has refused its clients: the entries of ACL LOG, and the wrong passwords of each
// address. Users and their rules are in shard/command/acl.
package access
