// Package acl is Redis's access control: users, the rules that make them, and the check of a command against them.
//
// A User and a set of Users never change. A change returns a new one, so any goroutine may read them without a lock.
// The package has no clock, chance or files. Users have two forms as text: the one of ACL LIST and of an aclfile
// (file.go), and the one that the catalog keeps (stored.go).
package acl
