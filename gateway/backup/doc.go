// Package backup has the tests that run continuous backups and standby clusters on whole nodes. They share a package,
// because linking the server into a test binary takes several seconds.
package backup
