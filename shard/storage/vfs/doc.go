// Package disk is a directory of files, of the operating system or in memory. The one in memory can lose what was not
// synced, as a machine does that loses its power.
package vfs
