// Package backup keeps backups in a folder: one RDB file each, which a redis-server reads, and one index of them all. A file
// counts once the index has it, so a backup that is broken off leaves the earlier ones as they are.
package backup
