// Package backup stores backups in a directory. Each backup is one RDB file that redis-server can read, and an index
// lists them all. A file counts as a backup only once it is in the index, so an interrupted backup leaves earlier
// backups intact.
package backup
