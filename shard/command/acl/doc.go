// Package acl implements Redis's access control lists: users, the rules that define them, and the permission check for
// commands.
//
// User and Users are immutable. A change produces a new value, so they can be read from any goroutine without locking.
// The package uses no clock, randomness or files. Users have two text formats: one for ACL LIST and ACL files (see
// User.Line), and one for the catalog (see Stored).
package acl
