// Package backup groups the packages that copy a cluster's data out and back in. Package snapshot takes cluster-wide
// snapshots, archiver writes continuous backups to an archive, restore reads them, and standby follows them.
//
// The package itself has only the tests that need whole nodes. They share it, because linking the server into a test
// binary takes several seconds.
package backup
