// Package aclcmd implements the ACL command, which edits the users of the cluster and reports denied requests. Users
// and their rules are defined in shard/command/acl.
package aclcmd
